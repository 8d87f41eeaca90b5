import { readLines } from '@muster/protocol/encoding/lines.ts'
import { MAX_TIMEOUT_FACTOR } from '@muster/protocol/time/timeout-factor.ts'
import { RemovalId, SshFingerprint } from '@muster/protocol/wire/accounts/keyring.ts'
import { Bootstrapped } from '@muster/protocol/wire/coordinator/bootstrap.ts'
import { type Static, Type } from 'typebox'
import { GATEWAY_FORMAT } from './gateway-names.ts'

/*
 * What the CLI and `muster-cloud-agent gateway` agree on: the layout of a gateway, and the JSON that they exchange over
 * ssh. See docs/guides/compute/gateway.md.
 */

/** The mount point of the state volume. */
export const GATEWAY_STATE_FOLDER = '/var/lib/muster-gateway'
/** The lasting ssh host key. Its public half is next to it. */
export const GATEWAY_HOST_KEY = `${GATEWAY_STATE_FOLDER}/ssh/host_key`
/** sshd shows this user the list of replaced host keys as its banner. No such account exists. */
export const SUCCESSIONS_USER = 'muster-host-keys'
/** Holds the executables, each named by its SHA-256. */
export const GATEWAY_PROGRAMS_FOLDER = '/opt/muster/sha256'
/** The coordinator's port for plain HTTP, on loopback only. */
export const GATEWAY_COORDINATOR_PORT = 8080
/** The configuration file of a gateway's coordinator. */
export const GATEWAY_COORDINATOR_CONFIG = '/etc/muster/coordinator.ini'
/** The drop-in for sshd. The first value of a setting wins, so its name sorts first. */
export const GATEWAY_SSHD_CONFIG = '/etc/ssh/sshd_config.d/00-muster.conf'
/** Lets root sign in, with a key only, and keeps one stranger from using up the connections that are logging in. */
export const GATEWAY_SSHD_SETTINGS = `PermitRootLogin prohibit-password
PasswordAuthentication no
KbdInteractiveAuthentication no
AllowTcpForwarding local
DisableForwarding no
MaxAuthTries 30
MaxStartups 100:30:150
PerSourceMaxStartups 25
LoginGraceTime 30
`

/** A program on a gateway. Its systemd unit and its Unix user have the same name. */
export type GatewayProgram = 'muster-cloud-agent' | 'muster-coordinator'

/** The service and the Unix user of the agent of the gateway's cloud, and of the second agent, for the cloud `own`. */
export const GatewayAgent = Type.Enum(['muster-cloud-agent', 'muster-own-agent'])
export type GatewayAgent = Static<typeof GatewayAgent>

/** The arguments with which root runs a program as that program's user, or as another. */
export function gatewayUserCommand(
  program: GatewayProgram,
  args: readonly string[],
  user: string = program,
): [string, ...string[]] {
  return ['env', '-C', '/', 'runuser', '-u', user, '--', `/usr/bin/${program}`, ...args]
}

/** The arguments with which root runs a command of the gateway's coordinator. */
export function gatewayCoordinatorCommand(args: readonly string[]): [string, ...string[]] {
  return gatewayUserCommand('muster-coordinator', [...args, '--config', GATEWAY_COORDINATOR_CONFIG])
}

/** A command that a gateway or a local VM may lack, and its package for apt and for dnf. */
const PACKAGES = {
  sshd: ['openssh-server', 'openssh-server'],
  socat: ['socat', 'socat'],
  nft: ['nftables', 'nftables'],
  conntrack: ['conntrack', 'conntrack-tools'],
  sshfs: ['sshfs', 'fuse-sshfs'],
} as const

/** A shell script that installs those of the commands that are missing. It waits for another run of itself. */
export function installCommandsScript(commands: readonly (keyof typeof PACKAGES)[]): string {
  const checks = commands.map((name) => {
    const [deb, rpm] = PACKAGES[name]
    return `command -v ${name} >/dev/null || { debs="$debs ${deb}"; rpms="$rpms ${rpm}"; }`
  })
  return `PATH=$PATH:/usr/sbin:/sbin debs= rpms=
exec 9>/run/muster-packages.lock && flock 9
${checks.join('\n')}
[ -n "$debs" ] || exit 0
export DEBIAN_FRONTEND=noninteractive
apt="apt-get -qq -o DPkg::Lock::Timeout=300 -o Acquire::Languages=none"
for attempt in 1 2 3; do
  if command -v apt-get >/dev/null; then $apt update; $apt install -y --no-install-recommends $debs
  else dnf -qy install --setopt=install_weak_deps=False $rpms; fi 9>&- && exit 0
  sleep 5
done
exit 1
`
}

/** The commands that a gateway's bastion and its port forwarding need. */
export function commandsOf(setup: Pick<GatewaySetup, 'forwardsPorts' | 'isOpen'>): (keyof typeof PACKAGES)[] {
  return setup.forwardsPorts && setup.isOpen ? ['socat', 'nft', 'conntrack'] : ['socat']
}

const Port = Type.Integer({ minimum: 1, maximum: 65_535 })
const Text = Type.String({ maxLength: 4000 })
const Sha256 = Type.String({ pattern: '^[0-9a-f]{64}$' })
const Version = Type.String({ maxLength: 40 })
const Address = Type.String({ pattern: '^\\d{1,3}(\\.\\d{1,3}){3}$' })
const Settings = Type.Record(Type.String({ pattern: '^[\\w.-]+$' }), Type.String(), { additionalProperties: false })
const SshPublicKey = Type.String({ pattern: '^ssh-ed25519 [A-Za-z0-9+/=]{68}$' })
const Path = Type.String({ pattern: '^/[\\w./-]+$' })

/** Validates `GatewayPorts`. */
export const GatewayPortsSchema = Type.Object({
  ssh: Port,
  coordinator: Port,
  mesh: Port,
  agent: Port,
  /** Absent in what Muster 0.4.0 has set up. */
  own: Type.Optional(Port),
  forwarded: Type.Object({ first: Port, last: Port }),
})

/** How the gateway finds its state volume. */
export const MountRequest = Type.Object({
  sizeGiB: Type.Integer({ minimum: 1 }),
  access: Type.Union([
    Type.Object({ type: Type.Literal('device'), serial: Type.Optional(Text), path: Type.Optional(Path) }),
    Type.Object({ type: Type.Literal('folder'), path: Path }),
  ]),
})
export type MountRequest = Static<typeof MountRequest>

/** The SHA-256 of each executable. */
export const GatewayPrograms = Type.Object({
  'muster-cloud-agent': Sha256,
  'muster-coordinator': Type.Optional(Sha256),
  /** For machines of the other architecture. The cloud agent contains the one for the gateway's own. */
  'muster-agent': Type.Optional(Sha256),
})
export type GatewayPrograms = Static<typeof GatewayPrograms>

/** What a gateway runs, and with which settings. It contains no secret. */
export const GatewaySetup = Type.Object({
  gateway: Type.String({ pattern: '^gw[0-9a-f]{10}$' }),
  programs: GatewayPrograms,
  addresses: Type.Object({ public: Address, private: Address }),
  ports: GatewayPortsSchema,
  forwardsPorts: Type.Boolean(),
  isOpen: Type.Boolean(),
  /** Whether it runs a second agent for the cloud `own`, and its coordinator serves the VM agent for such machines. */
  hasOwnCloud: Type.Optional(Type.Literal(true)),
  /** As in `Clock`. It also stretches the time that machines get to boot and to respond. */
  timeoutFactor: Type.Optional(Type.Integer({ minimum: 1, maximum: MAX_TIMEOUT_FACTOR })),
  driver: Type.String({ pattern: '^[a-z0-9]+$' }),
  driverSettings: Settings,
})
export type GatewaySetup = Static<typeof GatewaySetup>

/** The parts of an `AgentCredential` that are not secret. */
export const CredentialUse = Type.Object({ settings: Settings, isFromMetadata: Type.Boolean() })
export type CredentialUse = Static<typeof CredentialUse>

/** The input of `gateway install`. Without a credential, the one on the state volume stays in use. */
export const InstallRequest = Type.Object({
  setup: GatewaySetup,
  credential: Type.Optional(
    Type.Object({
      ...CredentialUse.properties,
      files: Type.Record(Type.String({ pattern: '^\\w[\\w.-]*$' }), Type.String(), { additionalProperties: false }),
    }),
  ),
})
export type InstallRequest = Static<typeof InstallRequest>

/** The output of `gateway install`. The installation is incomplete if the stored credential is missing or rejected. */
export const InstallResult = Type.Object({ needsCredential: Type.Boolean() })
export type InstallResult = Static<typeof InstallResult>

const Enrollment = Type.Object({ coordinatorUrl: Text, cloudId: Text, peer: Type.Optional(Text) })

/** The output of `gateway status`. */
export const GatewayStatus = Type.Object({
  /** The newest version that has used the state volume. */
  version: Type.Optional(Version),
  /** Whether the state volume holds a coordinator's data. */
  hasCoordinator: Type.Boolean(),
  /** The public half of the lasting host key. */
  hostKey: Type.Optional(SshPublicKey),
  /** What was last installed completely on this instance. */
  setup: Type.Optional(GatewaySetup),
  /** Whether all services of that setup are running. */
  isRunning: Type.Boolean(),
  /** Whether the cloud credential needs replacing: it expires soon, or a removed device could read it. */
  isCredentialExpiring: Type.Optional(Type.Boolean()),
  /** Absent if the agent has never enrolled, or has been replaced. */
  enrollment: Type.Optional(Enrollment),
  /** The same for the agent of the cloud `own`. */
  ownEnrollment: Type.Optional(Enrollment),
})
export type GatewayStatus = Static<typeof GatewayStatus>

/** The input of `gateway connect`. With a token, the agent is enrolled first. */
export const ConnectRequest = Type.Object({
  coordinatorUrl: Type.String({ pattern: '^https?://', maxLength: 2000 }),
  token: Type.Optional(Text),
})

/** The agents that a gateway runs. */
export function agentsOf({ hasOwnCloud }: { readonly hasOwnCloud?: boolean | undefined }): readonly GatewayAgent[] {
  return hasOwnCloud === true ? ['muster-cloud-agent', 'muster-own-agent'] : ['muster-cloud-agent']
}

/** The output of `gateway connect`: the agent's public keys. */
export const ConnectResult = Type.Object({ peer: Text, sealing: Text })

const SigningKey = Type.String({ pattern: '^[\\w-]{43}$' })

/** A change of the ssh keys with which root signs in. */
export const AuthorizeRequest = Type.Object({
  /** The owner's linked clients. The ssh keys of all other clients are revoked. */
  clients: Type.Array(SigningKey, { minItems: 1 }),
  added: Type.Array(Type.Object({ client: SigningKey, key: SshPublicKey })),
})
export type AuthorizeRequest = Static<typeof AuthorizeRequest>

/** A gateway's state: base64 of gzip, by path. Contains secret keys. */
export const GatewayBackup = Type.Object({
  format: Type.Literal(GATEWAY_FORMAT),
  files: Type.Record(Type.String(), Type.String()),
})
export type GatewayBackup = Static<typeof GatewayBackup>

/** The output of `replaceKeys`. `successions` leads from each former host key to the new one. */
const ReplacedKeys = Type.Object({ status: GatewayStatus, successions: Type.String() })

const Empty = Type.Object({})
/** @default the agent of the gateway's cloud */
const WhichAgent = { agent: Type.Optional(GatewayAgent) }

/**
 * The methods of `gateway serve`. It reads lines of `METHOD JSON`, and prints a line of JSON for each. The first failure
 * ends it. Every method can be repeated.
 */
export const GATEWAY_METHODS = {
  /** Mounts the state volume, and formats it if it is blank. */
  mount: { request: MountRequest, response: GatewayStatus },
  restore: { request: GatewayBackup, response: GatewayStatus },
  install: { request: InstallRequest, response: InstallResult },
  /** Creates the owner's account at the gateway's coordinator, and issues a token. */
  bootstrap: { request: Type.Object({ gateway: Text, login: Text, tokenName: Text }), response: Bootstrapped },
  /** Approves a device sign-in at the gateway's coordinator. */
  approve: { request: Type.Object({ login: Text, userCode: Text }), response: Empty },
  authorize: { request: AuthorizeRequest, response: Empty },
  /** Deletes all of root's ssh keys but those with these fingerprints, and ends root's other connections. */
  lockOut: { request: Type.Object({ kept: Type.Array(SshFingerprint, { minItems: 1 }) }), response: Empty },
  /** Replaces every key that a backup has, once for each removal. The agents stay stopped until they are enrolled again. */
  replaceKeys: { request: Type.Object({ removal: RemovalId }), response: ReplacedKeys },
  connect: { request: Type.Object({ ...ConnectRequest.properties, ...WhichAgent }), response: ConnectResult },
  restartAgent: { request: Type.Object(WhichAgent), response: Empty },
  backup: { request: Empty, response: GatewayBackup },
  /** Only waits for its turn, as every request does. */
  wait: { request: Empty, response: Empty },
} as const

/** The name of one of `GATEWAY_METHODS`. */
export type GatewayMethod = keyof typeof GATEWAY_METHODS
/** The input of a method. */
export type GatewayRequest<M extends GatewayMethod> = Static<(typeof GATEWAY_METHODS)[M]['request']>
/** The output of a method. */
export type GatewayResponse<M extends GatewayMethod> = Static<(typeof GATEWAY_METHODS)[M]['response']>

/** Maximum length of a request or a response. The largest is a backup. */
export const MAX_GATEWAY_MESSAGE_CHARS = 32 * 1024 * 1024

/** The last line on standard error of a `gateway` command that has failed. */
export const GatewayFailure = Type.Object({
  error: Type.Object({ code: Text, message: Type.String(), hint: Type.Optional(Type.String()) }),
})

/** Splits a stream of text into messages, one per line. It ends at one that is incomplete or too long. */
export function readMessages(chunks: AsyncIterable<string>): AsyncGenerator<string, undefined> {
  return readLines(chunks, MAX_GATEWAY_MESSAGE_CHARS)
}
