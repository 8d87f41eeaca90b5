import type { UserAccount } from '@muster/protocol/wire/clusters/users.ts'
import type { Resource } from '../../resources/resource.ts'
import { ORIGIN, planTimer, SCRIPT_FOLDER, scriptFile } from './layout.ts'

/** Gives each user an association. */
const SCRIPT = `${SCRIPT_FOLDER}/register-users`
const ACCOUNT = 'users'
const PAUSE_SECONDS = 120
/** `MaxSubmitJobs` of a user who is no admin: a small part of `MaxJobCount`. Each task of an array counts. */
const MAX_SUBMITTED_JOBS = 10_000

/**
 * Lines of `slurm.conf` that put first the jobs of whoever has used least, recalculated every minute, and that
 * enforce the limits of `sacctmgr`. While the database is down, slurmctld uses its own copy of them.
 */
export const FAIR_SHARE_LINES = [
  'PriorityType=priority/multifactor',
  'PriorityWeightFairshare=100000',
  'PriorityCalcPeriod=1',
  'AccountingStorageEnforce=limits,qos',
  'AccountingStorageTRES=gres/gpu,gres/shard',
]

/** Runs before slurmctld starts, which would reject the saved jobs of users that a new database does not know. */
export const REGISTER_BEFORE_START = `! systemctl --quiet is-active slurmdbd || sh ${SCRIPT} before-start || true`

/** Each user is registered once per database, so an admin can move people to other accounts, or remove them. */
const REGISTER_USERS = `manage() { timeout 20 sacctmgr --immediate --quiet --noheader --parsable "$@"; }
known=$(manage show associations cluster=muster format=account,user) || exit
[ -n "$known" ] || manage add cluster muster
# Accounts that Muster has not created need an association too.
users=$({ printf '%s\\n' $users; awk -F: '$3 >= 1000 && $3 <= 60000 { print $1 }' /etc/passwd; } | sort -u)
missing=
for user in $users; do
  case $known in *"|$user|"*) ;; *) grep -qsxF "$user" "$registered" || missing=$missing,$user ;; esac
done
if [ -n "$missing" ]; then
  # While it starts, slurmctld misses changes.
  [ "$1" = before-start ] || timeout 20 sh -c 'until sshare >/dev/null; do sleep 1; done' || exit
  echo "$known" | grep -qxF '${ACCOUNT}||' || manage add account name=${ACCOUNT} cluster=muster
  manage add user "name=\${missing#,}" account=${ACCOUNT} cluster=muster || exit
fi
[ "$(cat "$registered" 2>/dev/null)" = "$users" ] || echo "$users" >"$registered"`

/** The limit is set or lifted only when a user's role changes, so an admin can choose another. */
const LIMIT_USERS = `set_limit() { [ -z "$2" ] || manage modify user where "name=$2" cluster=muster set "MaxSubmitJobs=$1"; }
except() { printf '%s\\n' $1 | grep -vxF "$(printf '%s\\n' $2)" | paste -sd,; }
before=$(cat "$registered-limited" 2>/dev/null)
[ "$before" != "$limited" ] || exit 0
[ "$1" = before-start ] || timeout 20 sh -c 'until sshare >/dev/null; do sleep 1; done' || exit
# sacctmgr also fails if there was nothing to change.
set_limit -1 "$(except "$before" "$limited")"
set_limit ${MAX_SUBMITTED_JOBS} "$(except "$limited" "$before")"
manage show cluster >/dev/null && echo "$limited" >"$registered-limited"`

/**
 * Plans an equal share for each user, and a limit on the jobs of those who are no admins. The timer catches up if the database was down, or has been restored.
 * @param database - the database's folder, with which the list of registered users comes and goes
 */
export function planFairShare(users: readonly UserAccount[], database: string): readonly Resource[] {
  const names = users.map(({ name }) => name).join(' ')
  const limited = users.flatMap(({ name, admin }) => (admin ? [] : name)).join(' ')
  const settings = [`users='${names}'`, `limited='${limited}'`, `registered=${database}/muster-users`]
  return [
    scriptFile(SCRIPT, ...settings, REGISTER_USERS, LIMIT_USERS),
    {
      kind: 'command',
      name: 'slurm-users',
      argv: ['/bin/sh', '-c', `sh ${SCRIPT} || true`],
      completion: { creates: SCRIPT },
      rerunOn: [SCRIPT],
      timeoutSeconds: 90,
      onFailure: 'continue',
      origin: ORIGIN,
    },
    ...planTimer('muster-slurm-users', PAUSE_SECONDS, [`ExecStart=-/usr/bin/env sh ${SCRIPT}`]),
  ]
}
