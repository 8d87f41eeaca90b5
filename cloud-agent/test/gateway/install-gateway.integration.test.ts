// @module-tag namespaces
import { spawnSync } from 'node:child_process'
import { dirname } from 'node:path'
import {
  GATEWAY_PROGRAMS_FOLDER,
  GATEWAY_SSHD_CONFIG,
  GATEWAY_STATE_FOLDER,
  type GatewaySetup,
} from '@muster/clouds/cloud/gateway-setup.ts'
import { GATEWAY_CREDENTIALS_FOLDER } from '@muster/clouds/cloud/infrastructure.ts'
import { hostKeyOf } from '@muster/contexts/cluster/host-key.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { expect, test } from 'vitest'
import { INSTALLED_SETUP, ON_VOLUME } from '../../src/gateway/layout.ts'

const [CURRENT, NEXT] = ['a'.repeat(64), 'b'.repeat(64)]
const SETUP: GatewaySetup = {
  gateway: 'gw0123456789',
  programs: { 'muster-cloud-agent': CURRENT },
  addresses: { public: '192.0.2.1', private: '10.0.0.1' },
  ports: { ssh: 22, coordinator: 8443, mesh: 4001, agent: 4002, own: 4003, forwarded: { first: 20_000, last: 20_099 } },
  forwardsPorts: false,
  isOpen: true,
  driver: 'process',
  driverSettings: {},
}

/**
 * Every system tool is this script, which logs its call. `gateway check` fails with the content of /etc/rejection, and
 * no service is active while /etc/crashing exists.
 */
const TOOL = `#!/usr/local/real-sh
echo "\${0##*/} $*" >>/etc/calls
case "\${0##*/} $*" in
  'id '*) echo 999 ;;
  'systemctl is-active '*) [ ! -e /etc/crashing ] ;;
  *'gateway check') [ ! -e /etc/rejection ] || { read -r line </etc/rejection; echo "$line"; exit 1; } ;;
esac`

/** Runs a module on a gateway that has its own files. @returns what the module has passed to `report` */
function runOnGateway(body: string): readonly unknown[] {
  const { privateKey, publicKey } = hostKeyOf(new Secret('1'.repeat(64)))
  const tools = ['findmnt', 'id', 'chown', 'install', 'env', 'sh', 'systemctl', 'nft']
  const files = {
    ...Object.fromEntries(tools.map((name) => [`/usr/local/sbin/${name}`, TOOL])),
    [`${GATEWAY_PROGRAMS_FOLDER}/${CURRENT}`]: TOOL,
    [ON_VOLUME.hostKey]: privateKey.reveal(),
    [`${ON_VOLUME.hostKey}.pub`]: publicKey,
  }
  const script = `
    import { execSync } from 'node:child_process'
    import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
    import { dirname } from 'node:path'
    import { installGateway } from ${JSON.stringify(import.meta.resolve('../../src/gateway/install-gateway.ts'))}
    const report = (value) => console.log(JSON.stringify(value))
    const write = (path, text) => {
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, text, { mode: 0o755 })
    }
    const setup = ${JSON.stringify(SETUP)}
    const credential = { settings: {}, isFromMetadata: true, files: { key: 'secret' } }
    execSync(\`set -e
      mount -t tmpfs none /usr/local
      cp /bin/sh /usr/local/real-sh
      cp /bin/mount /usr/local/real-mount
      for folder in /etc /opt ${dirname(GATEWAY_STATE_FOLDER)} /usr/lib/systemd /usr/sbin /usr/bin; do
        [ ! -d $folder ] || /usr/local/real-mount -t tmpfs none $folder
      done\`)
    for (const [path, text] of Object.entries(${JSON.stringify(files)})) write(path, text)
    ${body}`
  const argv = ['--mount', process.execPath, '--input-type=module', '--eval', script]
  const { stdout, stderr, status } = spawnSync('unshare', argv, { encoding: 'utf8' })
  expect(status, stderr).toBe(0)
  return stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))
}

test("an installation keeps the cloud's credential from other users, and closes what is no longer open", () => {
  const [modes, calls, hasSshdConfig] = runOnGateway(`
    await installGateway({ setup, credential: { ...credential, files: {} } })
    report(['${ON_VOLUME.agent}', '${GATEWAY_CREDENTIALS_FOLDER}'].map((path) => statSync(path).mode & 0o777))
    report(readFileSync('/etc/calls', 'utf8').split('\\n'))
    report(existsSync('${GATEWAY_SSHD_CONFIG}'))`)
  expect([modes, hasSshdConfig]).toEqual([[0o700, 0o700], true])
  for (const call of [
    /^systemctl enable .* muster-metadata-guard$/,
    /^systemctl restart muster-metadata-guard$/,
    /^systemctl disable --now muster-forward$/,
    /^nft delete table /,
    /^install -d -m 750 -o muster-cloud-agent /,
    // The agent could otherwise have root give it any file, with a link.
    /^chown -hR \S+ \S+\/agent$/,
    /^chown -hR \S+ \S+\/credentials$/,
  ])
    expect(calls).toContainEqual(expect.stringMatching(call))
})

test('the agent for own machines has its own user and state, no credential, and starts only once it is enrolled', () => {
  const [config, dropIn, calls] = runOnGateway(`
    await installGateway({ setup: { ...setup, hasOwnCloud: true }, credential })
    for (const path of ['muster/own-agent.conf', 'systemd/system/muster-own-agent.service.d/gateway.conf', 'calls'])
      report(readFileSync('/etc/' + path, 'utf8'))`)
  expect(config).toMatch(/^driver = own\nstate = \S+\/own-agent\n.*^listen = \S+\/4003$/ms)
  expect(config).not.toContain('credential')
  expect(dropIn).toMatch(/^User=muster-own-agent$.*^ReadWritePaths=\S+\/own-agent$.* --config \S+\/own-agent.conf$/ms)
  expect(calls).toMatch(/^systemctl enable .* muster-own-agent /m)
  expect(calls).not.toContain('restart muster-own-agent')
})

test('an exposed credential counts as such until a new one has replaced all its files', () => {
  const steps = runOnGateway(`
    const install = async (request) => {
      const { needsCredential } = await installGateway({ setup, ...request })
      const [isExposed, isInstalled] = ['${ON_VOLUME.exposedCredential}', '${INSTALLED_SETUP}'].map(existsSync)
      report({ needsCredential, isExposed, isInstalled, files: readdirSync('${GATEWAY_CREDENTIALS_FOLDER}') })
    }
    await installGateway({ setup, credential })
    write('${ON_VOLUME.exposedCredential}', '')
    await install({})
    await install({ credential: { ...credential, files: { other: 'new' } } })
    write('/etc/rejection', '{"error":{"code":"auth","message":"revoked"}}')
    await install({})`)
  expect(steps).toEqual([
    { needsCredential: false, isExposed: true, isInstalled: true, files: ['key'] },
    { needsCredential: false, isExposed: false, isInstalled: true, files: ['other'] },
    { needsCredential: true, isExposed: false, isInstalled: false, files: ['other'] },
  ])
})

test('an upgrade saves the database first, and goes back to the previous program if it fails', () => {
  const [calls] = runOnGateway(`
    await installGateway({ setup, credential })
    write('${ON_VOLUME.coordinator}/muster.sqlite', '')
    write('${GATEWAY_PROGRAMS_FOLDER}/${NEXT}', '')
    write('/etc/rejection', 'a crash')
    await installGateway({ setup: { ...setup, programs: { 'muster-cloud-agent': '${NEXT}' } } }).catch(() => {})
    report(readFileSync('/etc/calls', 'utf8').match(/before-upgrade|.* gateway install/g))`)
  expect(calls).toEqual(['before-upgrade', `${CURRENT} gateway install`])
})

test('an upgrade fails if its agent does not stay up, and a new coordinator alone is an upgrade too', () => {
  const { peer: coordinator } = createIdentity(new Uint8Array(32))
  const agent = {
    cloudId: `cld_${'1'.repeat(26)}`,
    name: 'here',
    owner: `acc_${'1'.repeat(26)}`,
    token: 'token',
    coordinator,
  }
  const enrollment = JSON.stringify({ coordinatorUrl: 'https://192.0.2.1', agent, peer: 'peer', isReplaced: false })
  const [repeated, crashed, withCoordinator] = runOnGateway(`
    const install = async (programs) => {
      write('/etc/calls', '')
      const outcome = await installGateway({ setup: { ...setup, programs } }).then(() => 'done', ({ message }) => message)
      report([outcome, readFileSync('/etc/calls', 'utf8').match(/before-upgrade|restart muster-cloud-agent/g)])
    }
    await installGateway({ setup, credential })
    write('${ON_VOLUME.coordinator}/muster.sqlite', '')
    write('${ON_VOLUME.agent}/enrollment.json', ${JSON.stringify(enrollment)})
    await install(setup.programs)
    write('${GATEWAY_PROGRAMS_FOLDER}/${NEXT}', '')
    write('/etc/crashing', '')
    await install({ 'muster-cloud-agent': '${NEXT}' })
    await install({ ...setup.programs, 'muster-coordinator': '${'c'.repeat(64)}' })`)
  const failure = expect.stringContaining('could not be rolled back')
  expect(repeated).toEqual(['done', ['restart muster-cloud-agent']])
  expect(crashed).toEqual([failure, ['before-upgrade', 'restart muster-cloud-agent']])
  expect(withCoordinator).toEqual([failure, ['before-upgrade']])
})
