import {
  agentsOf,
  type CredentialUse,
  GATEWAY_COORDINATOR_CONFIG,
  GATEWAY_COORDINATOR_PORT,
  GATEWAY_PROGRAMS_FOLDER,
  GATEWAY_STATE_FOLDER,
  type GatewayAgent,
  type GatewayProgram,
  type GatewaySetup,
} from '@muster/clouds/cloud/gateway-setup.ts'
import { formatSettings } from '@muster/clouds/drivers/driver.ts'
import { MIN_BOOT_TIMEOUT_MS } from '@muster/clusters/autoscaler/boot-timeout.ts'
import { WORKER_CEILING } from '@muster/clusters/definition/cluster-size.ts'
import { kernelLimitsFor } from '@muster/contexts/cluster/kernel-limits.ts'
import { stretched, TIMEOUT_FACTOR_VARIABLE } from '@muster/protocol/time/timeout-factor.ts'
import { BASTION_USER } from '@muster/protocol/wire/clusters/bastion.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import {
  REBOOT_DEADLINE_DAYS,
  REBOOT_REQUIRED,
  securityUpdateFiles,
  UPDATES_RUNNING,
  UPDATES_UNIT,
} from '@muster/runtime/upkeep/security-updates.ts'
import {
  BASTION_FOLDER,
  KEYS_SCRIPT,
  KEYS_SCRIPT_TEXT,
  RELAY_SCRIPT,
  RELAY_SCRIPT_TEXT,
} from '../bastion/bastion-account.ts'
import { DEFAULT_CONFIG_PATH } from '../config/agent-settings.ts'
import { DEFAULT_LIVENESS_TIMEOUT_MS } from '../lifecycle/liveness.ts'
import { AGENT_PATHS, DIST_FOLDER, IDLE_FILE, ON_VOLUME, servesOwnMachines } from './layout.ts'

/** A systemd service of a gateway. */
export type GatewayService = GatewayProgram | GatewayAgent | 'muster-forward' | 'muster-metadata-guard'

/** The folder of the gateway's units. */
export const UNITS_FOLDER = '/etc/systemd/system'
/** Only for a service that hangs. One that fails is noticed at once, and a small flavor may be throttled. */
export const START_TIMEOUT_SECONDS = 500
/** The timers that keep a gateway patched. */
export const GATEWAY_TIMERS = [`${UPDATES_UNIT}.timer`, 'muster-reboot.timer'] as const
/** The gateway's kernel limits. They cost nothing until they are used, so they suit the largest cluster from the start. */
export const KERNEL_LIMITS_FILE = '/etc/sysctl.d/60-muster-gateway.conf'
const GUARD_RULES = '/etc/muster/metadata-guard.nft'
const HEADER = '# Written by "muster up", which overwrites any changes.\n'

/** The services of a setup, besides the metadata guard. */
export function servicesOf(setup: GatewaySetup): readonly GatewayService[] {
  const { programs, forwardsPorts, isOpen } = setup
  return [
    ...(programs['muster-coordinator'] === undefined ? [] : (['muster-coordinator'] as const)),
    ...(forwardsPorts && isOpen ? (['muster-forward'] as const) : []),
    ...agentsOf(setup),
  ]
}

/**
 * The configuration files and units of a gateway, by path. None contains a secret.
 *
 * @param hostKey - the public half of the lasting host key
 * @param packagedUnits - the units of the Debian and RPM packages, which a drop-in adapts
 */
export function gatewayFiles(
  setup: GatewaySetup,
  credential: CredentialUse,
  hostKey: string,
  packagedUnits: Readonly<Record<GatewayProgram, string>>,
): ReadonlyMap<string, string> {
  const limits = kernelLimitsFor(WORKER_CEILING).map(({ key, value }) => `${key} = ${value}\n`)
  const files = new Map([
    [KERNEL_LIMITS_FILE, HEADER + limits.join('')],
    ...securityUpdateFiles(UNITS_FOLDER, `/usr/local/libexec/${UPDATES_UNIT}`),
    [`${UNITS_FOLDER}/muster-reboot.service`, REBOOT_UNIT],
    [`${UNITS_FOLDER}/muster-reboot.timer`, REBOOT_TIMER],
    [DEFAULT_CONFIG_PATH, agentConfig(setup, credential, hostKey)],
    [KEYS_SCRIPT, KEYS_SCRIPT_TEXT],
    [RELAY_SCRIPT, RELAY_SCRIPT_TEXT],
  ])
  const addUnit = (service: GatewayProgram | GatewayAgent, folder: string, more = '') => {
    const program = service === 'muster-own-agent' ? 'muster-cloud-agent' : service
    files.set(`${UNITS_FOLDER}/${service}.service`, packagedUnits[program])
    files.set(`${UNITS_FOLDER}/${service}.service.d/gateway.conf`, dropIn(service, folder, credential, setup) + more)
  }
  addUnit('muster-cloud-agent', `${ON_VOLUME.agent} ${BASTION_FOLDER}`)
  if (setup.hasOwnCloud === true && setup.ports.own !== undefined) {
    // It has its own user, who cannot read the cloud's credential.
    const { state, config } = AGENT_PATHS['muster-own-agent']
    files.set(config, HEADER + formatSettings(commonSettings(setup, OWN_CLOUD, state, setup.ports.own)))
    addUnit('muster-own-agent', state, `ExecStart=\nExecStart=/usr/bin/muster-cloud-agent run --config ${config}\n`)
  }
  if (setup.programs['muster-coordinator'] !== undefined) {
    files.set(GATEWAY_COORDINATOR_CONFIG, coordinatorConfig(setup))
    addUnit('muster-coordinator', ON_VOLUME.coordinator)
  }
  if (setup.forwardsPorts) files.set(`${UNITS_FOLDER}/muster-forward.service`, FORWARD_UNIT)
  if (credential.isFromMetadata) {
    files.set(GUARD_RULES, GUARD_RULESET)
    files.set(`${UNITS_FOLDER}/muster-metadata-guard.service`, GUARD_UNIT)
  }
  return files
}

function commonSettings(setup: GatewaySetup, driver: string, state: string, port: number) {
  const vmAgent = setup.programs['muster-agent']
  return {
    driver,
    state,
    tag: setup.gateway,
    boot_timeout_seconds: `${stretched(setup, MIN_BOOT_TIMEOUT_MS) / 1000}`,
    silent_seconds: `${stretched(setup, DEFAULT_LIVENESS_TIMEOUT_MS) / 1000}`,
    ...(vmAgent !== undefined && { vm_agent: `${GATEWAY_PROGRAMS_FOLDER}/${vmAgent}` }),
    listen: `/ip4/0.0.0.0/tcp/${port}`,
    announce: announced(setup, port),
  }
}

function agentConfig(setup: GatewaySetup, credential: CredentialUse, hostKey: string): string {
  const { addresses, ports, driver } = setup
  const forwarding = {
    forward_address: addresses.public,
    forward_ports: `${ports.forwarded.first}-${ports.forwarded.last}`,
  }
  const keys = {
    ...commonSettings(setup, driver, ON_VOLUME.agent, ports.agent),
    bastion: `${addresses.public}:${ports.ssh} ${hostKey}`,
    ...(setup.forwardsPorts && (setup.isOpen ? forwarding : { public_machines: 'off' })),
  }
  const section = formatSettings({ ...setup.driverSettings, ...credential.settings })
  return `${HEADER}${formatSettings(keys)}\n[${driver}]\n${section}`
}

function coordinatorConfig(setup: GatewaySetup): string {
  const { addresses, ports } = setup
  return (
    HEADER +
    formatSettings({
      listen: `127.0.0.1:${GATEWAY_COORDINATOR_PORT}`,
      'tls-listen': `${setup.isOpen ? '0.0.0.0' : '127.0.0.1'}:${ports.coordinator}`,
      'public-url': `https://${addresses.public}:${ports.coordinator}`,
      data: ON_VOLUME.coordinator,
      ...(servesOwnMachines(setup) && { 'dist-dir': DIST_FOLDER }),
      registration: 'closed',
      'setup-link': 'off',
      'mesh-listen': `/ip4/0.0.0.0/tcp/${ports.mesh}`,
      'mesh-announce': announced(setup, ports.mesh),
    })
  )
}

/** The private address comes first, because machines in the gateway's cloud may not reach its public one. */
function announced({ addresses }: GatewaySetup, port: number): string {
  return [...new Set([addresses.private, addresses.public])].map((address) => `/ip4/${address}/tcp/${port}`).join(', ')
}

function dropIn(user: string, folder: string, { isFromMetadata }: CredentialUse, setup: GatewaySetup): string {
  const guard = 'Requires=muster-metadata-guard.service\nAfter=muster-metadata-guard.service\n'
  return `${HEADER}[Unit]
RequiresMountsFor=${GATEWAY_STATE_FOLDER}
${isFromMetadata ? guard : ''}
[Service]
User=${user}
TimeoutStartSec=${stretched(setup, START_TIMEOUT_SECONDS)}
Environment=${TIMEOUT_FACTOR_VARIABLE}=${stretched(setup, 1)}
StateDirectory=
ReadWritePaths=${folder}
`
}

const IS_REBOOT_OVERDUE = `find ${REBOOT_REQUIRED} -mmin +${REBOOT_DEADLINE_DAYS * 24 * 60} | grep -q .`

/** Only authenticated connections count. Until then, the titles of sshd's processes end in "[priv]" or "[net]". */
const REBOOT_UNIT = `${HEADER}[Unit]
Description=Reboot for security updates, unless the gateway has workers or, before the deadline, logins
ConditionPathExists=${REBOOT_REQUIRED}
ConditionPathExists=!${UPDATES_RUNNING}

[Service]
Type=oneshot
ExecCondition=/bin/sh -c 'find ${ON_VOLUME.agent}/${IDLE_FILE} -mmin -2 2>/dev/null | grep -q .'
ExecCondition=/bin/sh -c '${IS_REBOOT_OVERDUE} || ! pgrep --euid ${BASTION_USER} --full ${RELAY_SCRIPT}'
ExecCondition=/bin/sh -c '${IS_REBOOT_OVERDUE} || ! pgrep --euid root --full --exact "sshd(-session)?: root(@.*)? *"'
ExecStart=systemctl --no-block reboot
`

const REBOOT_TIMER = `${HEADER}[Timer]
OnCalendar=*:0/10

[Install]
WantedBy=timers.target
`

const FORWARD_UNIT = `${HEADER}[Unit]
Description=Muster port forwarding to cluster machines
After=network.target nftables.service
RequiresMountsFor=${GATEWAY_STATE_FOLDER}
StartLimitIntervalSec=0

[Service]
Type=exec
ExecStart=/usr/bin/muster-cloud-agent forward --config ${DEFAULT_CONFIG_PATH}
Restart=always
RestartSec=5
RuntimeDirectory=muster-forward
CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW CAP_DAC_READ_SEARCH
NoNewPrivileges=yes
ProtectSystem=strict
ReadWritePaths=-/run/xtables.lock
ProtectHome=yes
PrivateTmp=yes

[Install]
WantedBy=multi-user.target
`

/** Only port 80 is blocked, because some clouds serve DNS and NTP at the same address. */
const GUARD_RULESET = `${HEADER}table inet muster_metadata
delete table inet muster_metadata
table inet muster_metadata {
  chain output {
    type filter hook output priority 0;
    ip daddr 169.254.169.254 tcp dport 80 jump metadata
    ip6 daddr fd00:ec2::254 tcp dport 80 jump metadata
  }
  chain metadata {
    meta skuid != { 0, "muster-cloud-agent" } reject with tcp reset
  }
}
`

const GUARD_UNIT = `${HEADER}[Unit]
Description=Blocks the cloud's metadata service for all users but root and the Muster cloud agent
After=nftables.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/sbin/nft -f ${GUARD_RULES}

[Install]
WantedBy=multi-user.target
`
