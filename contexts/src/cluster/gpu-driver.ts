import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import type { PackageManager } from '../distributions/distribution.ts'
import { findDistribution } from '../distributions/distributions.ts'
import { EXPORT_PROXY } from '../plugins/proxy-script.ts'
import { CLUSTER_ORIGIN, textFile } from '../resources/cluster-setup.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Resource } from '../resources/resource.ts'

const SCRIPT = '/usr/local/lib/muster-install-gpu-driver'
/** NVIDIA's long-term branch, and the last one that supports the V100 and older. */
export const UBUNTU_BRANCH = '580-server'
/** The package that adds AlmaLinux's repository for the driver, and the packages from there. */
export const ALMALINUX_DRIVER = {
  repository: 'almalinux-release-nvidia-driver',
  packages: 'nvidia-open-kmod nvidia-driver nvidia-driver-cuda',
}
/** PCI device IDs from here on are Turing or newer. The open modules need that, and the newest GPUs need those. */
const FIRST_TURING_ID = '0x1e00'

/** Shell commands that install the driver for the running kernel, so that no reboot is needed. Their output shows progress. */
const INSTALL: Readonly<Record<PackageManager, string>> = {
  apt: `export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
  variant=${UBUNTU_BRANCH}
  [ $((device)) -lt $((${FIRST_TURING_ID})) ] || variant=$variant-open
  add() { apt-get -qy -o DPkg::Lock::Timeout=900 install --no-install-recommends nvidia-utils-${UBUNTU_BRANCH} "$@"; }
  apt-get -qq update || true
  # Ubuntu rebuilds the modules only for its newest kernel, so an older image has to compile them.
  add "linux-modules-nvidia-$variant-$(uname -r)" "nvidia-headless-no-dkms-$variant" ||
    add "linux-headers-$(uname -r)" "nvidia-headless-$variant"`,
  dnf: `dnf -qy install ${ALMALINUX_DRIVER.repository}
  dnf -y install ${ALMALINUX_DRIVER.packages}`,
}

/** Plans the distribution's NVIDIA driver. A driver that the image or the context's packages bring is left alone. */
export function planGpuDriver({ gpus }: MachineSetup, facts: InstanceFacts): readonly Resource[] {
  const distribution = findDistribution(facts.os)
  if (gpus === undefined || distribution?.nvidiaModules === undefined) return []
  const script = `#!/bin/sh
set -e
if [ -e /proc/driver/nvidia ] || systemd-detect-virt --quiet --container; then exit 0; fi
device=
for path in /sys/bus/pci/devices/*; do
  if grep -qsx 0x10de "$path/vendor" && grep -qs ^0x03 "$path/class"; then device=$(cat "$path/device"); fi
done
[ -n "$device" ] || exit 0
${EXPORT_PROXY}
if ! modinfo nvidia >/dev/null 2>&1; then
  ${INSTALL[distribution.packageManager]}
fi
modprobe -r nouveau || true
modprobe -a nvidia nvidia-uvm || { echo "The NVIDIA driver does not load on $(uname -r). Use a newer image." >&2; exit 1; }
nvidia-smi -L
`
  return [
    textFile(SCRIPT, script),
    {
      kind: 'command',
      name: 'install-gpu-driver',
      argv: ['/bin/sh', SCRIPT],
      completion: { oncePer: 'context' },
      timeoutSeconds: 1800,
      onFailure: 'continue',
      origin: CLUSTER_ORIGIN,
    },
  ]
}
