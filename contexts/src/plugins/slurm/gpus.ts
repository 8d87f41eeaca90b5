import type { Gpus } from '@muster/protocol/wire/clusters/gpus.ts'
import type { FileResource } from '../../resources/resource.ts'
import { SCRIPT_FOLDER, scriptFile, textFile } from './layout.ts'

const DETECT_SCRIPT = `${SCRIPT_FOLDER}/detect-gpus`
const DROP_IN = '/etc/systemd/system/slurmd.service.d/muster-gpus.conf'
/** Overrides slurmd's options. systemd reads it anew for each command of the unit. */
const OPTIONS_FILE = '/run/muster-slurmd-gpus'

/**
 * Plans the detection of a worker's GPUs. It runs whenever slurmd starts, because a driver may be installed after the
 * plan is made. slurmd does not start while GPUs are missing. Slurm's own detection needs a newer release or a library
 * that distributions do not ship.
 *
 * @param expected - undefined if the worker's service requests no GPUs
 * @param optionsWith - returns slurmd's options with further settings of the node
 */
export function planGpus(
  expected: Gpus | undefined,
  optionsWith: (settings: readonly string[]) => string,
): readonly FileResource[] {
  if (expected === undefined) return []
  const { count, model } = expected
  const gres = `Gres=gpu:${model === undefined ? '' : `${model}:`}$#`
  const script = `# NVIDIA's driver creates its device files only when a program first uses it.
timeout 60 nvidia-smi -L >/dev/null 2>&1
set -- $(find /dev -maxdepth 1 -type c -regex '/dev/nvidia[0-9]+' | sort -V)
[ $# -gt 0 ] || for device in /dev/dri/renderD*; do
  ! grep -qsx 0x1002 "/sys/class/drm/\${device##*/}/device/vendor" || set -- "$@" "$device"
done
# AMD's devices belong to a group that the cluster's users are not in.
[ ! -e /dev/kfd ] || chmod a+rw /dev/kfd "$@"
[ $# -ge ${count} ] || { echo "Found $# of ${count} GPUs. Does the image include their driver?" >&2; exit 1; }
set -e
printf 'Name=gpu ${model === undefined ? '' : `Type=${model} `}File=%s\\n' "$@" >/etc/slurm/gres.conf
cat >${OPTIONS_FILE} <<END
SLURMD_OPTIONS="${optionsWith([gres])}"
END`
  const dropIn = ['[Service]', `ExecStartPre=/bin/sh ${DETECT_SCRIPT}`, `EnvironmentFile=-${OPTIONS_FILE}`]
  return [scriptFile(DETECT_SCRIPT, script), textFile(DROP_IN, dropIn)]
}
