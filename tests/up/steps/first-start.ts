import { expect } from 'vitest'
import type { Steps } from '../../scenario/step-runner.ts'
import { runOn } from '../instances.ts'
import { type ClusterRig, listCreated, waitFor } from './cluster-rig.ts'
import { interruptAtEachStep } from './interrupt.ts'
import { readWorkload } from './losses.ts'

/** The instances are the gateway, the head and the early worker. */
const ONE_CLUSTER = [
  'certificate default',
  'instance cloud-a',
  'instance cloud-a',
  'instance cloud-a',
  'profile cloud-a',
  'volume cloud-a',
  'volume cloud-a',
]

function limitInstances({ site }: ClusterRig, count: number): Promise<string> {
  return site.lxc(['project', 'set', 'cloud-a', `limits.instances=${count}`])
}

/** Everything that can get in the way of the first `muster up`. It ends with a job that runs during all later steps. */
export const STEPS: Steps<ClusterRig> = {
  refusals: {
    title: 'nothing is created without credentials, a choice of cloud, a yes, or enough quota',
    async run(rig) {
      const { laptop } = rig
      await expect(laptop.run('HOME=$PWD/nobody muster up --yes')).rejects.toThrow(
        /\.config\/lxc.*No cloud credentials/s,
      )
      await expect(laptop.run('muster up --yes')).rejects.toThrow('several clouds: cloud-a, cloud-b')
      await expect(laptop.run('muster up --cloud cloud-a')).rejects.toThrow(/lab\.home.*Use --yes/s)
      await limitInstances(rig, 1)
      await expect(laptop.run('muster up --cloud cloud-a --yes')).rejects.toThrow(/1 of head.*0 machines/s)
      await limitInstances(rig, 8)
      expect(await listCreated(rig)).toEqual([])
    },
  },

  interception: {
    title: 'an intercepted first connection is refused, and down leaves nothing',
    async run(rig) {
      const { laptop } = rig
      await laptop.run(`mkdir -p .ssh; ssh-keygen -q -t ed25519 -N '' -f rogue
      echo "ProxyCommand /usr/sbin/sshd -i -f /dev/null -h $PWD/rogue" > .ssh/config`)
      const { stderr } = await laptop.start('muster up --cloud cloud-a --yes').ended
      await laptop.run('rm .ssh/config lab.yaml')
      expect(stderr).toMatch(/gateway-intercepted.*step: Waiting for the gateway.*end of its console.*muster down lab/s)
      await laptop.run('muster down lab --yes')
      expect(await listCreated(rig)).toEqual([])
    },
  },

  'interrupted-up': {
    title: 'up carries on after an interruption at each step, and duplicates nothing',
    async run(rig) {
      const { laptop } = rig
      const { stdout, interruptions } = await interruptAtEachStep(
        rig,
        'muster up --cloud cloud-a --cpus 2 --max-workers 1 --yes',
      )
      expect(stdout).toContain('lab is up')
      expect(interruptions).toBeGreaterThan(8)
      expect(await listCreated(rig)).toEqual(ONE_CLUSTER)
      expect(await laptop.run('ssh lab whoami')).toBe('ada')
    },
  },

  'long-job': {
    title: 'a job starts while the laptop is disconnected',
    after: ['interrupted-up'],
    async run(rig) {
      const submit = 'sbatch --parsable --hold --mem 10 --wrap "echo draft > thesis; sleep infinity"'
      const job = await rig.laptop.run(`ssh lab '${submit}'`)
      {
        using _offline = rig.laptop.disconnect()
        await runOn(rig, 'head-0', `scontrol release ${job}; ${waitFor('[ -e /home/ada/thesis ]')}`)
      }
      expect((await readWorkload(rig)).resources).toHaveLength(3)
    },
  },
}
