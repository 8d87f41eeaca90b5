import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { BatchSystem } from './batch-system.ts'
import { listSlurmOptions } from './slurm.ts'

/** A machine without a batch system. Its options are `NAME=VALUE`, which `plain.py` reads. */
export const plain: BatchSystem = {
  name: 'Muster',
  statusCommand: 'uptime',
  submitOptions(request, directives) {
    const { cpus, memory, gpus, time, account } = request
    const refused = [...listSlurmOptions(request, directives), ...(account ? ['--account'] : [])]
    if (refused.length > 0) {
      throw new CliError(
        'usage',
        `This machine has no batch system, which ${printable(refused.join(', '))} would need`,
        {
          hint: 'Leave that out, also from --sbatch. Here a job takes --cpus, --memory, --gpus, --time and --array. To combine several machines, see "muster pair --cluster".',
        },
      )
    }
    return Object.entries({ cpus, memory, gpus, time }).flatMap(([name, value]) => (value ? `${name}=${value}` : []))
  },
  explainRejection: (message) => ({
    reason: printable(message.slice(0, 500)),
    hint: message.includes('driver does not work')
      ? 'Run "nvidia-smi" there. After an upgrade of the driver, the machine needs a reboot.'
      : 'Request what the machine has.',
  }),
}
