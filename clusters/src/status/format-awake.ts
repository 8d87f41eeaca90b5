import type { AwakeCause } from '@muster/protocol/wire/clusters/sleep.ts'

const REASONS: Readonly<Record<AwakeCause['reason'], string>> = {
  processes: 'a login, or a process such as tmux',
  jobs: 'jobs that are pending or running',
  'delayed-job': 'a job that waits for its start time',
  'queue-down': 'a queue that does not respond',
  crontab: 'a crontab or an at job',
  lingering: 'lingering, which may run systemd timers',
  apply: 'a context that is being applied',
  maintenance: 'a backup or an update that is running',
  'backup-due': 'a backup that has to succeed first',
  'other-machines': 'workers, or machines that are changing',
  'not-ready': 'a machine that is not ready',
}

/** Formats who or what keeps a cluster awake, such as `emmy (a crontab or an at job)`. */
export function formatAwakeCause({ reason, users = [] }: AwakeCause): string {
  return users.length === 0 ? REASONS[reason] : `${users.join(', ')} (${REASONS[reason]})`
}
