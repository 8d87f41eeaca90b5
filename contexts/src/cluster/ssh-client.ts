import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { USERS_GROUP } from '@muster/protocol/wire/clusters/users.ts'
import { HOME, homeNeeds, CLUSTER_ORIGIN as origin, textFile } from '../resources/cluster-setup.ts'
import type { Resource } from '../resources/resource.ts'
import { hostKeyAlias } from './host-key.ts'
import { KEYS_FOLDER } from './users.ts'

/** A user's key for logins within the cluster, relative to her shared home. A gateway does not accept it. */
export const CLUSTER_KEY = '.ssh/muster/cluster_key'

const KNOWN_HOSTS = '/etc/ssh/muster/known_hosts'
const KEY_SCRIPT = '/etc/ssh/muster/create_cluster_key'

/** It fails for other accounts, whose ssh then stays as it is. A launcher starts many connections at once. */
const CREATE_KEY = `set -e
id -G | grep -qw ${USERS_GROUP.gid}
key=$(getent passwd "$(id -u)" | cut -d: -f6)/${CLUSTER_KEY}
umask 077
mkdir -p "\${key%/*}"
exec 9>"$key.lock"
flock 9
[ ! -s "$key" ] || [ ! -s "$key.pub" ] || exit 0
rm -f "$key"
ssh-keygen -q -t ed25519 -N '' -f "$key"
`

/** Lets users log in from one machine to another without a prompt, as some launchers of parallel programs do. */
export function planSshClient({
  cluster,
  knownHosts,
}: Pick<MachineSetup, 'cluster' | 'knownHosts'>): readonly Resource[] {
  if (knownHosts === undefined) return []
  const lines = knownHosts.map(({ service, key }) => `@cert-authority ${hostKeyAlias(cluster, service)} ${key}\n`)
  // ssh uses the first value that matches, and `worker-*` also matches the machines of `worker-large`.
  const blocks = knownHosts
    .toSorted((left, right) => right.service.length - left.service.length)
    .map(
      ({ service }) => `Match host ${service}-*,!*.* exec "/bin/sh ${KEY_SCRIPT}"
  HostKeyAlias ${hostKeyAlias(cluster, service)}
  GlobalKnownHostsFile ${KNOWN_HOSTS}
  IdentityFile ~/${CLUSTER_KEY}
`,
    )
  return [
    textFile(KEY_SCRIPT, CREATE_KEY),
    textFile(KNOWN_HOSTS, lines.join('')),
    textFile('/etc/ssh/ssh_config.d/10-muster.conf', blocks.join('')),
  ]
}

/** As each user, because a site's share may not let root write, and the path may be a link. */
const DELETE_KEYS = `for file in ${KEYS_FOLDER}/*; do
  user=\${file##*/}
  runuser -u "$user" -- rm -f "${HOME}/$user/${CLUSTER_KEY}" "${HOME}/$user/${CLUSTER_KEY}.pub"
done
exit 0`

/**
 * Deletes the users' keys for logins within the cluster, which a removed device could read. Their next use creates new ones.
 *
 * @param serviceKey - the file that changes with the cluster's secrets
 */
export function planNewClusterKeys(setup: MachineSetup, serviceKey: string): readonly Resource[] {
  if (setup.replacesHostKey !== true || setup.createsHomes !== true || setup.knownHosts === undefined) return []
  const done = `${KEY_SCRIPT}.replaced`
  return [
    {
      kind: 'command',
      name: 'ssh-cluster-keys',
      argv: ['/bin/sh', '-c', `touch ${done}\n${DELETE_KEYS}`],
      completion: { creates: done },
      rerunOn: [serviceKey],
      timeoutSeconds: 120,
      onFailure: 'continue',
      stage: 'late',
      needs: homeNeeds(setup),
      origin,
    },
  ]
}
