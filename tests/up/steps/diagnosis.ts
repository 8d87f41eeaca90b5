import { expect } from 'vitest'
import type { Steps } from '../../scenario/step-runner.ts'
import { until } from '../../until.ts'
import { runOn } from '../instances.ts'
import { type ClusterRig, LONG, ssh } from './cluster-rig.ts'

/** What `doctor` and `status` say about a healthy cluster, and about a broken head. */
export const STEPS: Steps<ClusterRig> = {
  doctor: {
    title: 'doctor follows the path to a job, and its report has logs but no token',
    after: ['up'],
    async run({ laptop }) {
      const screen = await laptop.run('muster doctor --yes --report')
      process.stdout.write(`${screen}\n`)
      expect(screen.match(/(?<=^ok +)\w+/gm)?.join(' ')).toBe(
        'computer cloud gateway coordinator cluster login queue job machines',
      )
      const report = await laptop.run('cat muster-report-*.txt')
      expect(report).toMatch(
        /\[\d+:\d\d\] Deploying lab.*= Events.*head-0.*= Head.*slurmctld\[.*= Gateway.*muster-cloud-agent\[.*= Console/s,
      )
      expect(report).not.toContain('Not available')
      const secrets = await laptop.run(
        `grep -hoE '[A-Za-z0-9_-]{40,}' .config/muster/credentials* .config/lxc/client.key`,
      )
      for (const secret of secrets.split('\n')) expect(report).not.toContain(secret)
    },
  },

  'stop-service': {
    title: 'status recognizes a service that an administrator has stopped, and says why the cluster is awake',
    after: ['up'],
    async run(rig) {
      // A cluster without prices does not sleep by default.
      await rig.laptop.run(`echo 'sleepAfter: 2h' >>lab.yaml; muster up --yes`)
      const untilStatus = (pattern: RegExp) =>
        until(`${pattern}`, async () => pattern.test(await rig.laptop.run('muster status || true')) || undefined, LONG)
      await ssh(rig, 'lab', 'sudo systemctl stop slurmctld')
      await untilStatus(/does not repair a service that was stopped.*enable --now slurmctld/)
      await untilStatus(/^awake for .* because of /m)
      await ssh(rig, 'lab', 'sudo systemctl start slurmctld')
      await untilStatus(/lab: ready/)
    },
  },

  diagnose: {
    title: 'status and doctor name a crashed service, an unreadable queue, an edited file and a refused login',
    after: ['stop-service'],
    async run(rig) {
      const output = (command: string) => rig.laptop.run(`${command} 2>&1 || true`)
      const untilStatus = (pattern: RegExp) =>
        until(`${pattern}`, async () => pattern.test(await output('muster status')) || undefined, LONG)
      const onHead = (script: string) => runOn(rig, 'head-0', script)
      const config = '/etc/slurm/slurmdbd.conf'
      await onHead(`cp -a ${config} /root; echo Nonsense=1 >>${config}; systemctl restart slurmdbd || true`)
      await untilStatus(/^lab: degraded.*\n +head-0: slurmdbd.service is failing.*\n[\s\S]*\| .*Nonsense/)
      expect(await output('muster doctor')).toMatch(/Changed on head-0 .*\n +changed: .*slurmdbd.conf/)
      await onHead(`cp -a /root/slurmdbd.conf ${config}; systemctl reset-failed; systemctl restart slurmdbd`)
      await untilStatus(/lab: ready/)

      const slurm = '/etc/slurm/slurm.conf'
      await onHead(`cp -aL ${slurm} /root; echo PluginDir=/missing >>${slurm}`)
      await untilStatus(/^lab: degraded.*\n +head-0: squeue cannot read the queue: .*PluginDir/)
      const status = await output('muster status')
      expect(status.match(/cannot read the queue/g)).toHaveLength(1)
      const checks = await output('muster doctor --yes')
      expect(checks).toMatch(/^failed +cluster +lab: degraded. head-0: squeue cannot/m)
      expect(checks).toMatch(/changed: .*slurm.conf[\s\S]*machine\s+replace\s+lab\/head-0/)
      expect(checks).not.toMatch(/^\w+ +(login|job) /m)
      expect(checks).not.toMatch(/Errors that head-0 .*(\n .*)*udev/)
      await onHead(`cat /root/slurm.conf >${slurm}`)
      await untilStatus(/lab: ready/)

      await onHead('usermod --expiredate 1 ada')
      const screen = await output('muster doctor').finally(() => onHead('usermod --expiredate -1 ada'))
      expect(screen).toMatch(/^failed +login[\s\S]*Errors that head-0 has logged[\s\S]*ada/m)
    },
  },
}
