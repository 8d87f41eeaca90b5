import { Secret } from '@muster/protocol/secret.ts'
import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { USERS_GROUP } from '@muster/protocol/wire/clusters/users.ts'
import { SSH_DELAY_UNIT } from '../bootstrap/layout.ts'
import { layoutOf } from '../distributions/distributions.ts'
import { CLUSTER_ORIGIN as origin, stateFolderOf, stateNeeds, textFile } from '../resources/cluster-setup.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import { addressOf, type Resource } from '../resources/resource.ts'
import { hostKeyAlias, hostKeyOf } from './host-key.ts'
import { CLUSTER_KEY, planNewClusterKeys, planSshClient } from './ssh-client.ts'
import { EXEMPT_FROM_SSH_LOCKOUTS } from './ssh-lockouts.ts'
import { KEYS_FOLDER } from './users.ts'

/*
 * Each service has a key of its own, derived from the cluster's seed, so clients know it beforehand and a worker cannot
 * pose as the head. It is the host key of a machine without a volume. A machine with a volume keeps the first host key
 * that it ever had there, and has the service's key certify it. So after the cluster is deleted and deployed again, which
 * gives it a new seed, both those who remember the old host key and those who know the new seed recognize the machine.
 */

const FOLDER = '/etc/ssh/muster'
const SERVICE_KEY = `${FOLDER}/service_key`
const HOST_KEY = `${FOLDER}/host_key`
const CERTIFICATE = `${HOST_KEY}-cert.pub`
/** Where the host key is kept. A change runs the installation again. */
const SOURCE_FILE = `${FOLDER}/host_key.source`
/** Exists once the delay that the launch script starts has been ended. */
const OPENED_FILE = `${FOLDER}/opened`
/** Lists the address ranges that relay users' connections. */
const RELAYS_FILE = `${FOLDER}/relays`
/** sshd uses the first value that it reads, and reads this folder first. */
const CONFIG = '/etc/ssh/sshd_config.d/10-muster.conf'
/** The fingerprints of removed devices' keys. The key revocation list that sshd reads is next to it. */
const REVOKED_FILE = `${FOLDER}/revoked_keys`
const REVOKED_CONFIG = '/etc/ssh/sshd_config.d/09-muster-revoked.conf'

const CONFIG_TEXT = `HostKey ${HOST_KEY}
HostCertificate ${CERTIFICATE}
# A whole class may log in at once.
MaxStartups 100:30:200
# With the limits on new connections, this keeps silent ones from using those up.
LoginGraceTime 30
# The cluster's keys are outside the home, where root cannot write, and work while its server is away.
Match Group ${USERS_GROUP.name}
  AuthorizedKeysFile ${KEYS_FOLDER}/%u .ssh/authorized_keys ${CLUSTER_KEY}.pub
  # A client first offers the other keys in its agent.
  MaxAuthTries 30
`

/** Takes the certificate's principal, and whether to replace the kept key. Files are renamed into place, because sshd reads them for every connection. */
const INSTALL_HOST_KEY = `umask 077
kept=$(cat ${SOURCE_FILE}) new=${HOST_KEY}.new
if [ ! -s "$kept" ] || { [ "$2" = true ] && [ "$kept" != ${SERVICE_KEY} ]; }; then
  (umask 022; mkdir -p "\${kept%/*/*}")
  mkdir -p "\${kept%/*}"
  cp ${SERVICE_KEY} "$kept.new"
  sync "$kept.new"
  mv "$kept.new" "$kept"
fi
cat "$kept" > $new
ssh-keygen -y -f $new > $new.pub
ssh-keygen -q -s ${SERVICE_KEY} -h -I "$1" -n "$1" $new.pub
chmod 644 $new.pub $new-cert.pub
for ending in '' .pub -cert.pub; do mv $new$ending ${HOST_KEY}$ending; done`

/** Has a line with the user and the fingerprint for each key, as of the last apply. */
const KNOWN_KEYS_FILE = `${FOLDER}/known_keys`

/**
 * Ends the connections that a removed key has opened, because clients keep theirs and open new sessions in them. Only
 * sshd's log says which key that was. If the line is gone, any connection of that user may be one of them.
 */
const END_REMOVED_LOGINS = `known=${KNOWN_KEYS_FILE}
for file in ${KEYS_FOLDER}/*; do
  ssh-keygen -lf "$file" 2>/dev/null | awk -v user="\${file##*/}" '{ print user, $2 }'
done > $known.new
grep -svxFf $known.new $known | while read -r user removed; do
  for pid in $(pgrep --uid 0 --full "^sshd(-session)?: $user .priv."); do
    used=$(journalctl --quiet --boot --output=cat _UID=0 _PID=$pid | grep '^Accepted ' | tail -n 1)
    case $used in '' | *"$removed"*) pkill -KILL --parent $pid ;; esac
  done
done
mv $known.new $known`

const VERIFY = `mkdir -p /run/sshd && sshd -T -C user=root,host=client.invalid,addr=192.0.2.1 | grep -x 'hostkey ${HOST_KEY}'`

/** Plans the ssh server of a machine whose cluster has users. */
export function planSsh(setup: MachineSetup, { os }: InstanceFacts): readonly Resource[] {
  if (setup.hostKey === undefined) return []
  const stateFolder = stateFolderOf(setup)
  const server: Resource = { kind: 'package', name: 'openssh-server', providedBy: 'sshd', origin }
  const install: Resource = {
    kind: 'command',
    name: 'ssh-host-key',
    argv: [
      '/bin/sh',
      '-ec',
      INSTALL_HOST_KEY,
      'sh',
      hostKeyAlias(setup.cluster, setup.service),
      `${setup.replacesHostKey === true}`,
    ],
    completion: { creates: CERTIFICATE },
    rerunOn: [SERVICE_KEY, SOURCE_FILE],
    timeoutSeconds: 60,
    onFailure: 'continue',
    needs: [addressOf(server), `path:${SOURCE_FILE}`],
    origin,
  }
  return [
    server,
    { kind: 'package', name: 'rsync', providedBy: 'rsync', isMinimal: true, origin },
    {
      kind: 'file',
      path: SERVICE_KEY,
      content: hostKeyOf(new Secret(setup.hostKey)).privateKey,
      mode: 0o600,
      owner: {},
      origin,
    },
    textFile(
      SOURCE_FILE,
      `${stateFolder === undefined ? SERVICE_KEY : `${stateFolder}/ssh/host_key`}\n`,
      stateNeeds(setup),
    ),
    install,
    textFile(CONFIG, CONFIG_TEXT, [addressOf(install)]),
    ...planRevokedKeys(setup, addressOf(server)),
    ...planSshClient(setup),
    ...planNewClusterKeys(setup, SERVICE_KEY),
    ...planRelays(setup, addressOf(install)),
    // It is late, because the context's own changes to sshd are merged into this step.
    {
      kind: 'service',
      unit: layoutOf(os).sshUnit,
      restartOn: [],
      reloadOn: [CONFIG, SERVICE_KEY, SOURCE_FILE, RELAYS_FILE, REVOKED_CONFIG],
      stage: 'late',
      needs: [addressOf(server)],
      origin,
    },
    {
      kind: 'command',
      name: 'ssh-open',
      argv: ['/bin/sh', '-c', `systemctl stop ${SSH_DELAY_UNIT} 2>/dev/null; touch ${OPENED_FILE}`],
      completion: { creates: OPENED_FILE },
      rerunOn: [SERVICE_KEY],
      timeoutSeconds: 60,
      onFailure: 'continue',
      stage: 'late',
      origin,
    },
    {
      kind: 'command',
      name: 'ssh-removed-keys',
      argv: ['/bin/sh', '-c', END_REMOVED_LOGINS],
      completion: { creates: KNOWN_KEYS_FILE },
      rerunOn: [KEYS_FOLDER],
      timeoutSeconds: 300,
      onFailure: 'continue',
      stage: 'late',
      needs: [addressOf(server)],
      origin,
    },
    {
      kind: 'check',
      name: 'ssh-users',
      probe: { type: 'command', command: VERIFY },
      timeoutSeconds: 5,
      hint: 'Start /etc/ssh/sshd_config with the line "Include /etc/ssh/sshd_config.d/*.conf".',
      needs: [`path:${CONFIG}`],
      origin,
    },
  ]
}

/** A removed device's key may also be in a home's `authorized_keys`, or in a context. */
function planRevokedKeys({ revokedKeys = [] }: MachineSetup, after: string): readonly Resource[] {
  if (revokedKeys.length === 0) return []
  const list = `${REVOKED_FILE}.krl`
  const build: Resource = {
    kind: 'command',
    name: 'ssh-revoked-keys',
    argv: ['/bin/sh', '-ec', `ssh-keygen -q -k -f ${list}.new ${REVOKED_FILE}; mv ${list}.new ${list}`],
    completion: { creates: list },
    rerunOn: [REVOKED_FILE],
    timeoutSeconds: 60,
    onFailure: 'continue',
    needs: [after, `path:${REVOKED_FILE}`],
    origin,
  }
  return [
    textFile(REVOKED_FILE, revokedKeys.map((fingerprint) => `hash: ${fingerprint}\n`).join('')),
    build,
    // sshd refuses every key while the list is missing.
    textFile(REVOKED_CONFIG, `RevokedKeys ${list}\n`, [addressOf(build)]),
  ]
}

/** Users come to a head through the gateway, and to a worker through the head. */
function planRelays({ sshRelays = [], network }: MachineSetup, after: string): readonly Resource[] {
  const ranges = [...sshRelays, ...(network === undefined ? [] : [network.range])]
  const done = `${RELAYS_FILE}.exempt`
  const exempt: Resource = {
    kind: 'command',
    name: 'ssh-relays',
    argv: ['/bin/sh', '-ec', `${EXEMPT_FROM_SSH_LOCKOUTS}\ntouch ${done}`, 'sh', ...ranges],
    completion: { creates: done },
    rerunOn: [RELAYS_FILE],
    timeoutSeconds: 120,
    onFailure: 'continue',
    needs: [after, `path:${RELAYS_FILE}`],
    origin,
  }
  return [textFile(RELAYS_FILE, `${ranges.join(' ')}\n`), ...(ranges.length === 0 ? [] : [exempt])]
}
