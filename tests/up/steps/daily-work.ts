import { quoteShell } from '@muster/protocol/encoding/shell-quote.ts'
import type { ListedJob } from '@muster/protocol/wire/clusters/jobs.ts'
import { expect } from 'vitest'
import type { Steps } from '../../scenario/step-runner.ts'
import { until } from '../../until.ts'
import { findInstance, inCloud, runOn } from '../instances.ts'
import { type ClusterRig, hostKey, LONG, ssh, waitFor } from './cluster-rig.ts'
import { NEAR_PORT } from './strict-rig.ts'

const NEAR = 'worker-cloud-a-0'

/** Uses each development tool, and prints `built` and `pip`. */
const BUILD = `cd "$(mktemp -d)"
git init --quiet
printf '#include <stdio.h>\\nint main(void) { puts("built"); }\\n' > hello.c
make --silent hello
./hello
python3 -m venv venv
venv/bin/pip --version | cut -c 1-3`

async function addUser({ laptop }: ClusterRig, name: string): Promise<void> {
  await laptop.run(`ssh-keygen -q -t ed25519 -N '' -f .ssh/${name}
    muster cluster user add lab ${name} --key .ssh/${name}.pub --yes >added
    muster cluster ssh-config $(grep ^muster-invitation: added) --host ${name}`)
}

/** From the first `muster up` to a group's jobs. */
export const STEPS: Steps<ClusterRig> = {
  up: {
    title: 'up starts a cluster on Debian 13, and ssh works without a question',
    async run(rig) {
      const { laptop } = rig
      const progress = await laptop.run(`muster up --cloud cloud-a --set host_port=${NEAR_PORT} --yes 2>&1`)
      expect(progress).toMatch(/head-0: starting.*head-0: ready.*lab is up/s)
      expect(progress).not.toContain('with Node.js')
      const rootLogins = "journalctl --unit ssh | grep -c 'Accepted publickey for root'"
      expect(Number(await runOn(rig, 'gateway', rootLogins))).toBe(1)
      expect(progress).toContain('The volume home has no backups')
      expect(await laptop.run('muster status')).toMatch(/backups:? +none of the volume home/)
      expect(
        await ssh(rig, 'lab', '. /etc/os-release; echo $(id -un) $(hostname) $ID $VERSION_ID; sudo -n id -u'),
      ).toBe('ada head-0 debian 13\n0')
      const installations = await ssh(rig, 'lab', 'sudo journalctl --unit muster-preinstall; ! test -e /usr/bin/gcc')
      expect(installations).toContain('Setting up slurmctld')
      expect(progress).toContain('one starts with the head')
      // No job has been submitted.
      await ssh(rig, 'lab', waitFor(`sinfo --noheader --Node --states=idle | grep -q ${NEAR}`))
      const events = await laptop.run('muster cluster events lab')
      process.stdout.write(`${events}\n`)
      expect(events).not.toMatch(/cannot (work|reach)|Suspending|is unhealthy/)
      rig.first.hostKey = await hostKey(rig)
    },
  },

  'build-tools': {
    title: "cc, make, git and venv work in a new worker's first job, and on the head",
    after: ['up'],
    async run({ laptop }) {
      await laptop.run(`mkdir tools; cat > tools/build.sh <<'END'\n${BUILD}\nEND`)
      for (const command of ['muster run -- sh -e build.sh', 'ssh lab sh -e < build.sh'])
        expect(await laptop.run(`cd tools; ${command}`)).toBe('built\npip')
    },
  },

  run: {
    title: 'run takes a project to a worker, and brings back its output, its results and its exit code',
    after: ['up'],
    async run({ laptop }) {
      await laptop.run(`mkdir project; printf '3\\n10\\n2\\n' > project/input`)
      const job = await laptop.start(`cd project; muster run -- sh -c 'sort -n input > result; hostname; exit 3'`).ended
      expect(job, job.stderr).toMatchObject({ code: 3, stdout: `${NEAR}\n` })
      expect(await laptop.run('cat project/result')).toBe('2\n3\n10')
      const isWarm = async () =>
        (await laptop.run('muster status')).includes(`${NEAR} stays for 15 minutes`) || undefined
      await until('status to say why the worker stays', isWarm, LONG)
    },
  },

  'list-jobs': {
    title: 'status shows the way in, the gateway and the jobs, and removing their user cancels them',
    after: ['up'],
    async run(rig) {
      const { laptop } = rig
      await addUser(rig, 'grace')
      await ssh(
        rig,
        'grace',
        `sbatch --job-name=fit --wrap 'touch started; sleep 9000'; sbatch --hold --wrap true; ${waitFor('[ -e started ]')}`,
      )
      const screen = await laptop.run('muster status')
      expect(screen).toMatch(/^connect +ssh lab$/m)
      expect(screen).toMatch(/^gateway .* in cloud-a, .*online/m)
      expect(screen).toMatch(/grace +fit +running +\d+ \w+ +worker-cloud-a-/)
      expect(screen).toMatch(/grace +wrap +pending .*held until it is released/)
      const findReport = async () => {
        const { overview, deployment } = JSON.parse(await laptop.run('muster status --json'))
        expect(JSON.stringify([overview, deployment])).not.toMatch(/"fit"|sleep 9000/)
        return overview.jobs?.list?.jobs.find((job: ListedJob) => job.user === 'grace' && job.state === 'running')
      }
      expect(await until('the coordinator to list the job', findReport, LONG)).toMatchObject({
        where: expect.stringMatching(/^worker-/),
      })
      await laptop.run('muster cluster user remove lab grace --yes')
      expect(await ssh(rig, 'lab', 'squeue --noheader --states=PENDING,RUNNING')).toBe('')
      await expect(ssh(rig, 'grace', 'true')).rejects.toThrow('ended with 255')
      // She was the only user with limits.
      expect(await ssh(rig, 'lab', 'sudo nft list tables')).not.toContain('muster_users')
    },
  },

  'add-user': {
    title: "a colleague is added without a restart, and has neither sudo nor the head's state",
    after: ['run'],
    async run(rig) {
      const daemons = () =>
        Promise.all(['lab', `${NEAR}.lab`].map((host) => ssh(rig, host, 'pgrep -x "slurmctld|slurmd|munged"')))
      const running = await daemons()
      await addUser(rig, 'emmy')
      expect(await daemons()).toEqual(running)
      rig.first.uid = await ssh(rig, 'emmy', 'id -u')
      rig.first.job = await ssh(
        rig,
        'emmy',
        `echo input >data; sbatch --parsable --wait --output=log --wrap 'cat data; id -u; test -w /scratch'`,
      )
      expect(await ssh(rig, 'emmy', 'cat log; stat -c %U log')).toBe(`input\n${rig.first.uid}\nemmy`)
      await expect(ssh(rig, 'emmy', 'sudo -n true || touch /home/ada/x')).rejects.toThrow('Permission denied')
      const search = 'cd /mnt/muster/*/state; ls; find . -type f -readable 2>/dev/null || true'
      for (const host of ['emmy', `${NEAR}.emmy`]) expect(await ssh(rig, host, search), host).toBe('slurm\nssh')
    },
  },

  share: {
    title: 'the group has a folder, fair shares, and limits on the memory of the head',
    after: ['add-user'],
    async run(rig) {
      const { laptop } = rig
      await ssh(rig, 'lab', 'umask 077; mkdir /home/shared/notes; echo ada >/home/shared/notes/all')
      const append = `cd project; muster run --cluster emmy -- sh -c 'id -un >>/home/shared/notes/all; cat /home/shared/notes/all'`
      expect(await laptop.run(append)).toBe('ada\nemmy')
      expect(await laptop.run('muster status emmy')).toContain('emmy is up')
      expect(await ssh(rig, 'emmy', 'sshare --all --noheader --parsable2 --format=User,RawShares')).toMatch(
        /^ada\|1$.*^emmy\|1$/ms,
      )
      expect(await ssh(rig, 'emmy', 'scontrol show config')).toMatch(/PriorityWeightFairShare *= 100000/i)
      const limits = await ssh(
        rig,
        'lab',
        `systemctl show --value --property=MemoryMax user-${rig.first.uid}.slice user.slice`,
      )
      const [each, all = 0] = limits.split(/\s+/).map(Number)
      expect(each).toBeLessThan(all)
    },
  },

  'limit-user': {
    title:
      "a colleague reaches the gateway's sshd from no machine, cannot use up a worker's, and has a limit on her jobs",
    after: ['add-user'],
    async run(rig) {
      const [gateway] = (await runOn(rig, 'gateway', 'hostname -I')).split(' ')
      const connect = `bash -c ': </dev/tcp/${gateway}/22'`
      await ssh(rig, `${NEAR}.lab`, waitFor('systemctl is-active muster-connection-limits'))
      for (const host of ['emmy', `${NEAR}.emmy`])
        await expect(ssh(rig, host, connect), host).rejects.toThrow('refused')
      await ssh(rig, 'lab', connect)
      // Her connections end with her session's input.
      const flood = `for _ in $(seq 250); do sleep 25 </dev/tcp/${NEAR}/22 & done 2>/dev/null; echo started; cat; kill 0`
      const silent = rig.laptop.start(`until [ -e flooded ]; do sleep 0.2; done | ssh emmy ${quoteShell(flood)}`)
      await until('her connections', () => silent.stdout().includes('started') || undefined)
      for (let login = 0; login < 3; login += 1) await ssh(rig, `${NEAR}.lab`, 'true')
      await rig.laptop.run('touch flooded')
      await silent.ended
      await expect(ssh(rig, 'emmy', 'sbatch --hold --array=0-10000 --wrap true')).rejects.toThrow('MaxSubmitJobLimit')
    },
  },

  'restart-worker': {
    title: 'a restarted worker has the home again',
    after: ['add-user'],
    async run(rig) {
      await inCloud(rig, 'restart', (await findInstance(rig, NEAR)).name)
      const read = () => ssh(rig, `${NEAR}.emmy`, 'pidof -q slurmd; cat data').catch(() => undefined)
      expect(await until('the worker', read, LONG)).toBe('input')
    },
  },
}
