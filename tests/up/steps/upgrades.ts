import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { lastPin } from '@muster/clouds/hypervisors/console-text.ts'
import { expect, vi } from 'vitest'
import { sharedHomeOf, shareHomeFolder } from '../../cluster/shared-folder.ts'
import { BROKEN_VERSION } from '../../releases/broken-build.ts'
import { CURRENT_VERSION, previousRelease } from '../../releases/previous-release.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { addHomeNetwork } from '../home-network.ts'
import { allowForUpgrade, findInstance, inCloud, inInstance, listInstances, runOn } from '../instances.ts'
import { installPreviousRelease, type Laptop } from '../laptop.ts'
import { type ClusterRig, ssh, waitFor } from './cluster-rig.ts'
import { readInstaller, startLendable } from './lending.ts'

const NODE = 'worker-own-0'
const GATEWAY_UNITS = ['muster-coordinator', 'muster-cloud-agent', 'muster-own-agent']
const SLOWLY = { timeout: 5 * 60_000, interval: 4000 }

const versionOf = (unit: string) => `/proc/$(systemctl show -P MainPID ${unit})/exe --version`

/** Lists the ID, state and start time of each job. A job that was requeued has another start time. */
function listJobs({ laptop }: ClusterRig): Promise<string> {
  return laptop.run('ssh lab squeue --noheader --sort=i --format=%i,%T,%S')
}

/** Checks the running processes: the gateway's coordinator and agents, and the VM agent of every other instance. */
async function expectVersions(
  rig: ClusterRig,
  expected: { readonly gateway: string; readonly machines: string },
): Promise<void> {
  for (const { name, isGateway } of await listInstances(rig)) {
    for (const unit of isGateway ? GATEWAY_UNITS : ['muster-agent']) {
      const version = await inInstance(rig, name, versionOf(unit))
      expect(version, `${unit} on ${name}`).toBe(isGateway ? expected.gateway : expected.machines)
    }
  }
}

/** Starts `up`, and cuts the power of a machine when its unit restarts for the upgrade. */
async function cutUpgrade(rig: ClusterRig, machine: string, unit: string): Promise<void> {
  const { name } = await findInstance(rig, machine)
  const up = rig.laptop.start('exec muster up --yes')
  await inInstance(
    rig,
    name,
    `pid=$(systemctl show -P MainPID ${unit}); timeout 300 tail -s 0.1 --pid=$pid -f /dev/null`,
  )
  // The next `up` starts the gateway, and the cloud agent the head.
  await inCloud(rig, 'stop', '--force', name)
  await up.stop('SIGKILL')
}

/** Runs a job through the whole of `muster run`. */
async function expectNewJob(laptop: Laptop, name: string): Promise<void> {
  const run = `muster run --cluster lab --memory 100M -- sh -c 'echo ${name} >${name}.txt'`
  expect(await laptop.run(`mkdir -p fresh; cd fresh; ${run} >&2; cat ${name}.txt`)).toBe(name)
}

/** Runs the commands that read from the coordinator. */
async function expectOverview(laptop: Laptop): Promise<void> {
  await vi.waitFor(async () => expect(await laptop.run('muster cluster list')).toMatch(/^lab\b.* ready/im), SLOWLY)
  expect(await laptop.run('muster status lab')).toContain('head-0')
  expect(await laptop.run('muster cluster events lab')).toContain('head-0')
  expect(await laptop.run('muster cloud list')).toContain('cloud-a')
  expect(await laptop.run('muster context list')).toContain('notes')
}

/** Signs a definition with one more user, and waits until the head has applied it. */
async function addUser(rig: ClusterRig, laptop: Laptop, name: string): Promise<void> {
  await laptop.run(
    `ssh-keygen -q -t ed25519 -N '' -f ${name}; muster cluster user add lab ${name} --key ${name}.pub --yes`,
  )
  await ssh(rig, 'lab', waitFor(`id ${name}`))
}

async function listNames(rig: ClusterRig): Promise<readonly string[]> {
  return (await listInstances(rig)).map(({ name }) => name).toSorted()
}

/** A cluster of the previous release gets a new CLI, two upgrades that fail, and then the current sources. */
export const STEPS: Steps<ClusterRig> = {
  'old-cluster': {
    title: "the previous release starts a cluster whose head's script logs each run, and a job that keeps running",
    async run(rig) {
      const { site, laptop } = rig
      await installPreviousRelease(site, laptop)
      // A head in a container cannot serve NFS to an own machine.
      await shareHomeFolder(site, true)
      await laptop.run(`muster up --cloud cloud-a --cpus 2 --max-workers 2 --init
        muster context new --from slurm-head --out head.context
        sed -i -E 's,muster/slurm-head(@[0-9]+)?,./head.context,; s/^home:.*/home: { mounted: true }/' lab.yaml`)
      const context = join(laptop.home, 'head.context')
      writeFileSync(context, `#!/bin/sh\necho run >>/var/log/script-runs\nexit 0\n\n${readFileSync(context, 'utf8')}`)
      await laptop.run('muster up --yes')
      await allowForUpgrade(rig)
      const job = 'touch /home/ada/started; until [ -e /home/ada/may-end ]; do sleep 1; done; echo survived >result.txt'
      await laptop.run(`mkdir running; cd running; muster run --detach --memory 100M -- sh -c '${job}'`)
      await ssh(rig, 'lab', waitFor('[ -e started ]'))
    },
  },

  'old-machine': {
    title: 'a workstation behind NAT is lent to it, and gets a job too',
    after: ['old-cluster'],
    async run(rig) {
      const { stack, site, laptop } = rig
      const { version } = await previousRelease()
      await laptop.run('muster pair --cluster lab --yes')
      const machine = await startLendable(stack, addHomeNetwork(stack, site), sharedHomeOf(site))
      rig.lent = machine
      const pin = lastPin(await machine.must(await readInstaller(laptop, 'lab')))
      await laptop.run(`muster pair ${pin} --cluster lab --yes`)
      const submit = `sbatch --nodelist=${NODE} --exclusive --job-name=lent --wrap 'touch lent; sleep infinity'`
      await ssh(rig, 'lab', `${submit}; ${waitFor('[ -e lent ]')}`)
      await expectVersions(rig, { gateway: version, machines: version })
    },
  },

  'old-data': {
    title: 'it gets a stored context, a second computer, and a finished job whose results are not fetched',
    after: ['old-machine'],
    async run(rig) {
      const { laptop } = rig
      await laptop.run('muster context new --from slurm-worker --out notes; muster context save notes --name notes')
      const tablet = await rig.computer('tablet')
      await tablet.install((await previousRelease()).cliPackage)
      await laptop.run('muster device export access.json')
      await tablet.run(`muster device import ${laptop.home}/access.json`)
      const run = "muster run --detach --memory 100M -- sh -c 'echo printed; echo finished >result.txt'"
      rig.first.job = await laptop.run(`mkdir finished; cd finished; ${run}`)
      await ssh(rig, 'lab', waitFor(`sacct -nX -o state -j ${rig.first.job} | grep -q COMPLETED`))
    },
  },

  'new-cli': {
    title: 'the new CLI works with the old coordinator, and the old head accepts a definition that it signs',
    after: ['old-data'],
    async run(rig) {
      const { laptop } = rig
      const { version } = await previousRelease()
      const jobs = await listJobs(rig)
      await laptop.install()
      await expectOverview(laptop)
      await addUser(rig, laptop, 'emmy')
      await expectNewJob(laptop, 'mixed')
      await expectVersions(rig, { gateway: version, machines: version })
      expect(await listJobs(rig)).toBe(jobs)
    },
  },

  'broken-gateway': {
    title: 'a gateway that does not come up is rolled back, with its database',
    after: ['new-cli'],
    async run(rig) {
      const { laptop } = rig
      const { version } = await previousRelease()
      const jobs = await listJobs(rig)
      await laptop.installBroken('muster-cloud-agent')
      await expect(laptop.run('muster up --yes')).rejects.toThrow(`was rolled back to ${version}`)
      await expectVersions(rig, { gateway: version, machines: version })
      await expectOverview(await rig.computer('tablet'))
      expect(await listJobs(rig)).toBe(jobs)
    },
  },

  'broken-agent': {
    title:
      "a gateway's upgrade outlasts a power cut, and a VM agent that fails its trial is rolled back and kept from new workers",
    after: ['broken-gateway'],
    async run(rig) {
      const { laptop } = rig
      const { version } = await previousRelease()
      const jobs = await listJobs(rig)
      await laptop.installBroken('muster-agent')
      await cutUpgrade(rig, 'gateway', 'muster-coordinator')
      await expect(laptop.run('muster up --yes')).rejects.toThrow(/upgrade-failed.*head-0.*rolled back/s)
      // The first worker has no two free CPUs.
      const submit = "sbatch --cpus-per-task=2 --wrap 'touch second-job; sleep infinity'"
      await ssh(rig, 'lab', `${submit}; ${waitFor('[ -e second-job ]')}`)
      await vi.waitFor(() => expectVersions(rig, { gateway: BROKEN_VERSION, machines: version }), SLOWLY)
      expect(await listNames(rig)).toHaveLength(4)
      expect(await laptop.run('ssh lab cat /run/motd.d/muster')).toContain(`still runs Muster ${version}`)
      // The new worker has a trial of its own.
      const allRolledBack = /head-0 and 3 more: it still runs .*rolled back/
      await vi.waitFor(async () => expect(await laptop.run('muster status || :')).toMatch(allRolledBack), SLOWLY)
      await addUser(rig, laptop, 'grace')
      expect(await listJobs(rig)).toContain(jobs)
    },
  },

  upgrade: {
    title:
      "up upgrades every agent, despite a power cut during the head's trial, and ends no job and replaces no machine",
    after: ['broken-agent'],
    async run(rig) {
      const { laptop } = rig
      const [jobs, names] = [await listJobs(rig), await listNames(rig)]
      await laptop.install()
      await cutUpgrade(rig, 'head-0', 'muster-agent')
      await laptop.run('muster up --yes')
      await expectVersions(rig, { gateway: CURRENT_VERSION, machines: CURRENT_VERSION })
      expect(await laptop.run('muster status')).toContain(
        `Muster ${CURRENT_VERSION} (gateway of cloud-a, head, worker, gateway of own)`,
      )
      await expectOverview(laptop)
      await expectNewJob(laptop, 'upgraded')
      expect(await laptop.run('muster up --yes 2>&1')).toContain('already matches')
      expect(await listNames(rig)).toEqual(names)
      expect(jobs.match(/RUNNING/g)).toHaveLength(3)
      expect(await listJobs(rig)).toBe(jobs)
    },
  },

  'lent-machine': {
    title: "the gateway's installer, the lent machine and its worker have the new version too",
    after: ['upgrade'],
    async run(rig) {
      expect(await runOn(rig, 'gateway', '/opt/muster/dist/sha256/* --version')).toBe(CURRENT_VERSION)
      // The command runs the version that has passed its trial.
      const readVersions = () => rig.lent?.must(`${versionOf('muster-agent')}; muster-agent --version`)
      await vi.waitFor(async () => expect(await readVersions()).toBe(`${CURRENT_VERSION}\n${CURRENT_VERSION}`), SLOWLY)
      expect(await ssh(rig, 'lab', 'squeue --noheader --name=lent --format=%T')).toBe('RUNNING')
      const next = `scancel --name=lent; timeout 300 srun --nodelist=${NODE} sudo muster-agent --version`
      expect(await ssh(rig, 'lab', next)).toBe(CURRENT_VERSION)
      expect(await rig.laptop.run('muster status')).not.toContain('offline')
    },
  },

  'old-cli': {
    title: 'the old CLI works with the new coordinator and head, and downgrades nothing',
    after: ['upgrade'],
    async run(rig) {
      const tablet = await rig.computer('tablet')
      await expectOverview(tablet)
      await addUser(rig, tablet, 'lise')
      await tablet.run('muster up lab --yes')
      await expectNewJob(tablet, 'older')
      await expectVersions(rig, { gateway: CURRENT_VERSION, machines: CURRENT_VERSION })
    },
  },

  'old-jobs': {
    title: "the new CLI fetches the results of the old one's jobs, and no script has run twice",
    after: ['upgrade'],
    async run(rig) {
      const { laptop, first } = rig
      expect(await laptop.run(`cd finished; muster logs ${first.job}; cat result.txt`)).toBe('printed\nfinished')
      const running = await ssh(rig, 'lab', 'squeue --noheader --sort=i --format=%i | head -n 1; touch may-end')
      expect(await laptop.run(`cd running; muster logs ${running} >&2; cat result.txt`)).toBe('survived')
      expect(await ssh(rig, 'lab', 'cat /var/log/script-runs')).toBe('run')
    },
  },
}
