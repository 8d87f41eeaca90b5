import { expect, vi } from 'vitest'
import { BROKEN_VERSION } from '../../releases/broken-build.ts'
import { CURRENT_VERSION, previousRelease } from '../../releases/previous-release.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { listInstances } from '../instances.ts'
import type { Laptop } from '../laptop.ts'
import { type ClusterRig, ssh, waitFor } from './cluster-rig.ts'
import { expectVersions, listJobs, OLD_CLUSTER, SLOWLY } from './old-cluster.ts'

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
  'old-cluster': OLD_CLUSTER,

  'old-data': {
    title: 'it gets a stored context, a second computer, and a finished job whose results are not fetched',
    after: ['old-cluster'],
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
    title: 'a VM agent that fails its trial is rolled back, runs with its state, and is kept from new workers',
    after: ['broken-gateway'],
    async run(rig) {
      const { laptop } = rig
      const { version } = await previousRelease()
      const jobs = await listJobs(rig)
      await laptop.installBroken('muster-agent')
      await expect(laptop.run('muster up --yes')).rejects.toThrow(/upgrade-failed.*head-0.*rolled back/s)
      // The first worker has no two free CPUs.
      const submit = "sbatch --cpus-per-task=2 --wrap 'touch second-job; sleep infinity'"
      await ssh(rig, 'lab', `${submit}; ${waitFor('[ -e second-job ]')}`)
      await vi.waitFor(() => expectVersions(rig, { gateway: BROKEN_VERSION, machines: version }), SLOWLY)
      expect(await listNames(rig)).toHaveLength(4)
      expect(await laptop.run('ssh lab cat /run/motd.d/muster')).toContain(`still runs Muster ${version}`)
      // The new worker has a trial of its own.
      const allRolledBack = /head-0 and 2 more: it still runs .*rolled back/
      await vi.waitFor(async () => expect(await laptop.run('muster status || :')).toMatch(allRolledBack), SLOWLY)
      await addUser(rig, laptop, 'grace')
      expect(await listJobs(rig)).toContain(jobs)
    },
  },

  upgrade: {
    title: 'up upgrades every agent without ending a job or replacing a machine, and a second up changes nothing',
    after: ['broken-agent'],
    async run(rig) {
      const { laptop } = rig
      const [jobs, names] = [await listJobs(rig), await listNames(rig)]
      await laptop.install()
      await laptop.run('muster up --yes')
      await expectVersions(rig, { gateway: CURRENT_VERSION, machines: CURRENT_VERSION })
      expect(await laptop.run('muster status')).toContain(
        `Muster ${CURRENT_VERSION} (gateway of cloud-a, head, worker)`,
      )
      await expectOverview(laptop)
      await expectNewJob(laptop, 'upgraded')
      expect(await laptop.run('muster up --yes 2>&1')).toContain('already matches')
      expect(await listNames(rig)).toEqual(names)
      expect(jobs.match(/RUNNING/g)).toHaveLength(2)
      expect(await listJobs(rig)).toBe(jobs)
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
