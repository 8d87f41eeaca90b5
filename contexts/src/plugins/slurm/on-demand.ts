import { quoteShell } from '@muster/protocol/encoding/shell-quote.ts'
import { SHARDS_PER_GPU } from '@muster/protocol/wire/clusters/gpus.ts'
import { DETECTED_CONFIG, MANY_CONNECTIONS, releaseOf } from './layout.ts'
import { setsAny } from './own-lines.ts'

/*
 * The head's settings for the `CLOUD` nodes that a cluster lists while it has no workers. The agent creates and deletes
 * them. Slurm's power saving is on, but may power up no node, so no job is ever bound to one.
 */

const NO_POWER_UP = 'SlurmctldParameters=max_powered_nodes=0'
/** Keeps one user from occupying slurmctld. Beyond this rate of requests, his commands wait. */
const FAIR_SERVICE = [MANY_CONNECTIONS, 'rl_enable', 'rl_bucket_size=2000', 'rl_refill_rate=200', 'rl_log_freq=60']
/** Ten years, so that Slurm never powers down an idle worker. */
const SUSPEND_SECONDS = 315_360_000

/** A shell condition: whether slurmctld has these settings. */
export const IS_ON_DEMAND_ENABLED = `grep -q '^${NO_POWER_UP}' ${DETECTED_CONFIG}`

/** Whether a line of the owner's belongs to `detectOnDemand`, which adds to it, instead of in `slurm.conf`. */
export function isControllerParameters(line: string): boolean {
  return setsAny([line], 'SlurmctldParameters')
}

/** Returns shell commands that print the lines for `slurm.conf`. `max_powered_nodes` came with Slurm 24.05. */
export function detectOnDemand(ownLines: readonly string[]): string {
  const own = ownLines.findLast(isControllerParameters) ?? ''
  const added = FAIR_SERVICE.filter((option) => !own.toLowerCase().includes(option.replace(/=.*/, '')))
  const parameters = [NO_POWER_UP, ...added].join(',') + own.replace(/^\w+=/, ',').replaceAll('"', '')
  return `if [ "${releaseOf('slurmctld')}" -ge 2405 ]; then
  echo ${quoteShell(parameters)}
  printf '%s\\n' ResumeProgram=/bin/true SuspendProgram=/bin/true SuspendTime=${SUSPEND_SECONDS}
else
  echo ${quoteShell(own)}
fi`
}

/** Shell commands that write `gres.conf`, without which Slurm rejects such a node with GPUs. They use `$state`. */
export const DECLARE_GPUS = `touch /etc/slurm/gres.conf
sed -i /^NodeName=on-demand-/d /etc/slurm/gres.conf
cat "$state/muster-on-demand" 2>/dev/null | tr ' ' '\\n' | while IFS=: read -r prefix count gpus model; do
  [ "\${gpus:-0}" != 0 ] || continue
  for name in gpu "shard Count=$((gpus * ${SHARDS_PER_GPU}))"; do
    echo "NodeName=$prefix[1-$count] Name=$name \${model:+Type=$model} File=/dev/nvidia[0-$((gpus - 1))]"
  done
done >>/etc/slurm/gres.conf`
