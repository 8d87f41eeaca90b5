import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { USERS_GROUP } from '@muster/protocol/wire/clusters/users.ts'
import { textFile } from '../resources/cluster-setup.ts'
import type { Resource } from '../resources/resource.ts'
import { hostKeyAlias } from './host-key.ts'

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
