import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { quoteShell } from '../bootstrap/shell-quote.ts'
import { planSelinuxCommand } from '../plugins/selinux-label.ts'
import { CLUSTER_ORIGIN as origin } from '../resources/cluster-setup.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Resource } from '../resources/resource.ts'

/** Plans the mounts of a machine's own volumes. */
export function planVolumes({ volumes = [] }: MachineSetup, facts: InstanceFacts): readonly Resource[] {
  return volumes.flatMap(({ mount: path, isShared, ...volume }): readonly Resource[] => {
    if (isShared === true) return []
    if (volume.source.type !== 'device') return [{ kind: 'volume', ...volume, path, origin }]
    return [
      { kind: 'package', name: 'e2fsprogs', providedBy: 'mkfs.ext4', isMinimal: true, origin },
      { kind: 'volume', ...volume, path, needs: ['package:e2fsprogs'], origin },
      // A new filesystem has no label, so no confined daemon could enter it.
      ...planSelinuxCommand(`volume-${volume.name}-label`, `restorecon ${quoteShell(path)}`, facts, [`mount:${path}`]),
    ]
  })
}
