import { expect, test } from 'vitest'
import type { DriverSettings } from '../../../src/cloud/infrastructure.ts'
import { BLOCK_PORTS, chooseFirstPort } from '../../../src/cloud/port-blocks.ts'
import { decodeSettings } from '../../../src/drivers/driver.ts'
import { layOutGateway } from '../../../src/drivers/incus/gateway-layout.ts'
import { FIRST_PORT_KEY } from '../../../src/drivers/incus/gateway-profile.ts'
import { INCUS_FIELDS } from '../../../src/drivers/incus/incus-settings.ts'
import type { Survey } from '../../../src/drivers/incus/survey.ts'

const gateway = 'gw0123456789'
const HOST = '192.0.2.7'
const SOCKET = { endpoint: 'unix:/var/lib/incus/unix.socket' }
const bridge = (config: Record<string, string>, type = 'bridge') => [{ name: 'br0', type, managed: true, config }]
const profile = (nic: Record<string, string>) => ({ name: 'default', devices: { lan: { type: 'nic', ...nic } } })
const listening = (...addresses: string[]) => {
  return { auth: 'trusted', config: { 'core.https_address': ':8443' }, environment: { addresses } }
}
/** A server as `incus admin init` leaves it. */
const USUAL: Survey = {
  server: listening(`${HOST}:8443`, '[2001:db8::7]:8443', '10.1.1.1:8443'),
  project: {},
  profiles: [profile({ network: 'br0' })],
  networks: bridge({ 'ipv4.address': '10.1.1.1/24', 'ipv4.nat': 'true' }),
  endpointAddress: HOST,
}

function layOut(survey: Partial<Survey>, given: DriverSettings = {}, sshFrom = ['0.0.0.0/0']) {
  const settings = decodeSettings(INCUS_FIELDS, { endpoint: 'https://incus.example.org:8443', ...given })
  const spec = { gateway, hasCoordinator: true, isOpen: true, sshFrom, mayCopyCredential: false }
  return layOutGateway({ ...USUAL, ...survey }, settings, spec)
}

test.each<[string, Partial<Survey>]>([
  ['has NAT', {}],
  ['hides its configuration', { networks: bridge({}) }],
])("a gateway on a bridge that %s gets ports of the server's host", (_what, survey) => {
  expect(layOut(survey)).toMatchObject({
    nic: ['lan', { network: 'br0' }],
    published: { address: HOST, listenAddress: HOST },
    problems: [],
  })
})

test('a host that is behind NAT itself listens on its own address', () => {
  expect(layOut({ endpointAddress: '203.0.113.9' }).published).toMatchObject({
    address: '203.0.113.9',
    listenAddress: HOST,
  })
})

test.each<[string, Partial<Survey>, DriverSettings]>([
  ['a routed bridge', { networks: bridge({ 'ipv4.address': '198.51.100.1/24' }) }, {}],
  ["the host's LAN", { profiles: [profile({ nictype: 'macvlan', parent: 'eno1' })] }, {}],
  ['the public network', {}, { public_network: 'br0' }],
  ['a bridge of this computer', { endpointAddress: undefined }, SOCKET],
  ['a network that the user calls reachable', {}, { host_address: 'none' }],
])('a gateway on %s is reached at its own address', (_what, survey, given) => {
  expect(layOut(survey, given)).toMatchObject({ published: undefined, problems: [] })
})

test('the agent of a socket account uses the network address of the server', () => {
  expect(layOut({ endpointAddress: undefined }, SOCKET).agentEndpoint).toBe(`https://${HOST}:8443`)
})

test.each<[string, Partial<Survey>, DriverSettings]>([
  ['core.https_address', { server: listening(), endpointAddress: undefined }, SOCKET],
  ['restricted.devices.proxy=allow', { project: { restricted: 'true' } }, {}],
  ['public_network', { networks: bridge({ 'ipv4.nat': 'true' }, 'ovn') }, {}],
  ['network=NAME', { server: { auth: 'trusted' }, profiles: [] }, {}],
  ['host_address=ADDRESS', { endpointAddress: undefined }, {}],
])('a problem that %s solves says so', (hint, survey, given) => {
  expect(layOut(survey, given).problems).toEqual([{ message: expect.any(String), hint: expect.stringContaining(hint) }])
})

test('a limit on who may connect is not silently ignored', () => {
  expect(layOut({}, {}, ['192.0.2.0/24']).problems).toHaveLength(1)
})

test("a gateway keeps its ports, and avoids another's", () => {
  const holder = (name: string, port = 0) => ({ name, devices: {}, config: { [FIRST_PORT_KEY]: String(port) } })
  const preferred = chooseFirstPort(gateway, []) ?? 0
  const portWith = (other: Survey['profiles'][number]) =>
    layOut({ profiles: [...USUAL.profiles, other] }).published?.firstPort ?? 0
  expect(portWith(holder(`muster-${gateway}`, 5000))).toBe(5000)
  const moved = portWith(holder('muster-gwffffffffff', preferred + 1))
  expect(Math.abs(moved - preferred - 1)).toBeGreaterThanOrEqual(BLOCK_PORTS)
})
