import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { findLayout } from '../distributions/distributions.ts'
import { planSelinuxCommand } from '../plugins/selinux-label.ts'
import { CLUSTER_ORIGIN as origin, textFile } from '../resources/cluster-setup.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Resource } from '../resources/resource.ts'

/** Plans the changes to what a cloud image does by default. They precede the installation of packages. */
export function planImageDefaults(_setup: MachineSetup, facts: InstanceFacts): readonly Resource[] {
  return [...planNoAutomaticUpdates(facts), ...planPermissiveSelinux(facts)].map((one) => ({ ...one, stage: 'early' }))
}

/** An image's own updater restarts services and replaces libraries under running jobs. Muster has one that does not. */
function planNoAutomaticUpdates({ os }: InstanceFacts): readonly Resource[] {
  const manager = findLayout(os)?.packageManager
  if (manager === undefined) return []
  // Both of apt's timers honor this, whatever unattended-upgrades has configured.
  if (manager === 'apt') return [textFile('/etc/apt/apt.conf.d/99muster-periodic', 'APT::Periodic::Enable "0";\n')]
  return [
    {
      kind: 'command',
      name: 'mask-dnf-automatic',
      argv: ['systemctl', 'mask', '--now', 'dnf-automatic.timer', 'dnf-automatic-install.timer'],
      completion: { oncePer: 'machine' },
      timeoutSeconds: 60,
      onFailure: 'continue',
      origin,
    },
  ]
}

/** No test has run a cluster with SELinux enforcing. The plan of a deployment announces this. */
function planPermissiveSelinux(facts: InstanceFacts): readonly Resource[] {
  const command = "setenforce 0 && sed -i 's/^SELINUX=enforcing/SELINUX=permissive/' /etc/selinux/config"
  return planSelinuxCommand('selinux-permissive', command, facts)
}
