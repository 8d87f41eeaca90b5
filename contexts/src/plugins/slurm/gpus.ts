import { SHARDS_PER_GPU } from '@muster/protocol/wire/clusters/gpus.ts'
import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { requiredGpus } from '../../resources/cluster-setup.ts'
import type { FileResource } from '../../resources/resource.ts'
import { SCRIPT_FOLDER, STARTED_FILE, scriptFile, textFile } from './layout.ts'

const DETECT_SCRIPT = `${SCRIPT_FOLDER}/detect-gpus`
const DROP_IN = '/etc/systemd/system/slurmd.service.d/muster-gpus.conf'
/** Overrides slurmd's options. systemd reads it anew for each command of the unit. */
const OPTIONS_FILE = '/run/muster-slurmd-gpus'

/** Slurm keeps the resources with which a node first registered, and those of 0.5.0 had no shards. */
const FORGET_WITHOUT_SHARDS = `node=$(uname -n | cut -d. -f1)
[ ! -e ${STARTED_FILE} ] || case $(timeout 5 sinfo --noheader --Node --nodes="$node" --format='%T %G') in
  *shard*) ;;
  idle*) timeout 5 scontrol delete "NodeName=$node" || true ;;
esac`

/**
 * Plans the detection of a worker's GPUs. It runs whenever slurmd starts, because a driver may be installed after the
 * plan is made. slurmd does not start while a rented worker's GPUs are missing. Slurm's own detection needs a newer release or a library
 * that distributions do not ship.
 *
 * @param optionsWith - returns slurmd's options with further settings of the node
 */
export function planGpus(
  cluster: MachineSetup | undefined,
  optionsWith: (settings: readonly string[]) => string,
): readonly FileResource[] {
  if (cluster?.gpus === undefined) return []
  const { count, model } = cluster.gpus
  const ifMissing =
    requiredGpus(cluster) === undefined
      ? `[ $# -gt 0 ] || { rm -f /etc/slurm/gres.conf ${OPTIONS_FILE}; exit 0; }`
      : `[ $# -ge ${count} ] || { echo "Found $# of ${count} GPUs. Does the image include their driver?" >&2; exit 1; }`
  const type = model === undefined ? '' : `${model}:`
  const gres = `Gres=gpu:${type}$#,shard:${type}$(($# * ${SHARDS_PER_GPU}))`
  const typed = model === undefined ? '' : `Type=${model} `
  const script = `# NVIDIA's driver creates its device files only when a program first uses it.
timeout 60 nvidia-smi -L >/dev/null 2>&1
# In a container they are bind mounts, which "find -type" takes for plain files.
set -- $(find /dev -maxdepth 1 -regex '/dev/nvidia[0-9]+' -exec test -c {} ';' -print | sort -V)
[ $# -gt 0 ] || for device in /dev/dri/renderD*; do
  ! grep -qsx 0x1002 "/sys/class/drm/\${device##*/}/device/vendor" || set -- "$@" "$device"
done
# AMD's devices belong to a group that the cluster's users are not in.
[ ! -e /dev/kfd ] || chmod a+rw /dev/kfd "$@"
${ifMissing}
set -e
{
  printf 'Name=gpu ${typed}File=%s\\n' "$@"
  printf 'Name=shard ${typed}Count=${SHARDS_PER_GPU} File=%s\\n' "$@"
} >/etc/slurm/gres.conf
${FORGET_WITHOUT_SHARDS}
cat >${OPTIONS_FILE} <<END
SLURMD_OPTIONS="${optionsWith([gres])}"
END`
  const dropIn = ['[Service]', `ExecStartPre=/bin/sh ${DETECT_SCRIPT}`, `EnvironmentFile=-${OPTIONS_FILE}`]
  return [scriptFile(DETECT_SCRIPT, script), textFile(DROP_IN, dropIn)]
}
