import type { UserAccount } from '@muster/protocol/wire/clusters/users.ts'
import type { Resource } from '../../resources/resource.ts'
import { ORIGIN, planTimer, SCRIPT_FOLDER, scriptFile } from './layout.ts'

const SCRIPT = `${SCRIPT_FOLDER}/register-users`
const ACCOUNT = 'users'
const PAUSE_SECONDS = 120

/**
 * Lines of `slurm.conf` that put first the jobs of whoever has used least, recalculated every minute. Associations are
 * not enforced, so a job is accepted whatever the state of the database.
 */
export const FAIR_SHARE_LINES = [
  'PriorityType=priority/multifactor',
  'PriorityWeightFairshare=100000',
  'PriorityCalcPeriod=1',
]

/** A user who has an association is left alone, so an admin can move people to accounts with other shares. */
const REGISTER_USERS = `manage() { timeout 20 sacctmgr --immediate --quiet --noheader --parsable "$@"; }
known=$(manage show associations cluster=muster format=account,user) || exit
missing=
for user in $users; do
  case $known in *"|$user|"*) ;; *) missing=$missing,$user ;; esac
done
[ -n "$missing" ] || exit 0
# While it starts, slurmctld misses changes. Without their account, all users would have the same priority.
timeout 20 sh -c 'until sshare >/dev/null; do sleep 1; done' || exit
echo "$known" | grep -qxF '${ACCOUNT}||' || manage add account name=${ACCOUNT} cluster=muster
manage add user "name=\${missing#,}" account=${ACCOUNT} cluster=muster`

/** Plans an equal share for each user. The timer catches up if the database was down, or has been restored. */
export function planFairShare(users: readonly UserAccount[]): readonly Resource[] {
  return [
    scriptFile(SCRIPT, `users='${users.map(({ name }) => name).join(' ')}'`, REGISTER_USERS),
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
