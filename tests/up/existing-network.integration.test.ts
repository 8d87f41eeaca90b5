import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkCloud } from '@muster/cloud-agent/commands/doctor/cloud.ts'
import { decodeAgentSettings } from '@muster/cloud-agent/config/agent-settings.ts'
import { FOREIGN_AGENT, FOREIGN_INSTANCE } from '@muster/cloud-agent/simulator/foreign-resources.ts'
import type { AccountSearch } from '@muster/clouds/cloud/accounts.ts'
import { gatewayInstanceTags, ownTag } from '@muster/clouds/cloud/gateway-names.ts'
import { type DriverSettings, GATEWAY_CREDENTIALS_FOLDER } from '@muster/clouds/cloud/infrastructure.ts'
import { chooseFirstPort } from '@muster/clouds/cloud/port-blocks.ts'
import { findRefusals } from '@muster/clouds/cloud/site-problems.ts'
import { findCloudstackAccounts } from '@muster/clouds/drivers/cloudstack/find-accounts.ts'
import { decodeSettings } from '@muster/clouds/drivers/driver.ts'
import { DRIVERS } from '@muster/clouds/drivers/drivers.ts'
import { findOpennebulaAccounts } from '@muster/clouds/drivers/opennebula/find-accounts.ts'
import { laptopWith } from '@muster/clouds/testing/laptop.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { assert, describe, expect, onTestFinished, test } from 'vitest'
import { newOrder } from '../clouds/drivers/instance-steps.ts'
import { type FakeNetwork, NETWORKS } from '../clouds/fakes/cloudstack-network.ts'
import { CLOUDSTACK_KEYS, OFFERING, startCloudstackServer, TEMPLATE } from '../clouds/fakes/cloudstack-server.ts'
import { OPENNEBULA_SESSION, OPENNEBULA_TEMPLATE, startOpennebulaServer } from '../clouds/fakes/opennebula-server.ts'

const { signal } = new AbortController()
const SPEC = {
  gateway: 'gw0123456789',
  hasCoordinator: true,
  isOpen: true,
  sshFrom: ['0.0.0.0/0'],
  mayCopyCredential: false,
}
const CONSENTED = { ...SPEC, mayCopyCredential: true }
const RESTRICTED = { ...SPEC, sshFrom: ['192.0.2.0/24'] }
const MACHINES = {
  opennebula: { flavor: '1x2048', image: OPENNEBULA_TEMPLATE },
  cloudstack: { flavor: OFFERING, image: TEMPLATE },
}

/** Opens the first account of a laptop, as `muster up` does. */
async function openAccount(kind: keyof typeof MACHINES, laptop: AccountSearch, overrides: DriverSettings = {}) {
  const driver = DRIVERS.get(kind)
  const provider = driver?.gateway
  assert(provider && driver)
  const [account] = (await provider.findAccounts(laptop)).accounts
  const settings: DriverSettings = { ...account?.settings, gateway_endpoint: 'https://cloud.example/api', ...overrides }
  const context = { clock: systemClock, environment: laptop.environment, stateFolder: laptop.home }
  const infrastructure = await provider.openInfrastructure(settings, context)
  const create = (spec = SPEC) => infrastructure.create(spec, () => undefined, signal)
  return {
    infrastructure,
    create,
    problems: async (spec = SPEC) =>
      (await infrastructure.plan(spec, signal)).problems.map(({ message, hint }) => `${message}. ${hint}`).join('\n'),
    async launchGateway(generation = 1) {
      const site = await create()
      const cloud = await driver.open(decodeSettings(driver.fields, { ...settings, ...site.gatewaySettings }), context)
      const tags = gatewayInstanceTags(SPEC.gateway, generation)
      const id = await cloud.create({ ...newOrder(MACHINES[kind]), tags, isPublic: site.isGatewayPublic }, signal)
      return {
        id,
        site,
        addresses: await infrastructure.expose(SPEC, id, signal),
        delete: () => cloud.delete(id, signal),
      }
    },
    /** Opens the driver with only what the gateway receives. */
    async openAgent(spec = SPEC) {
      const { home } = laptopWith({})
      const { files, settings: paths, revokeEarlier } = await infrastructure.issueCredential(spec, '', signal)
      await revokeEarlier?.(signal)
      for (const [name, text] of Object.entries(files)) writeFileSync(join(home, name), text.reveal(), { mode: 0o600 })
      const { agentSettings } = await create()
      expect(agentSettings['endpoint']).toBe(settings['gateway_endpoint'])
      const credentials = String(paths['credentials']).replace(GATEWAY_CREDENTIALS_FOLDER, home)
      const all = { ...agentSettings, credentials, endpoint: String(settings['endpoint']) }
      return await driver.open(decodeSettings(driver.fields, all), { ...context, environment: {} })
    },
    async removeAll() {
      const resources = (await infrastructure.list(signal)).filter(({ gateway }) => gateway !== FOREIGN_AGENT)
      for (const resource of [...resources, ...resources]) await infrastructure.delete(resource, signal)
    },
  }
}

describe('OpenNebula', () => {
  const start = async (overrides: DriverSettings = {}, session = OPENNEBULA_SESSION) => {
    const server = await startOpennebulaServer()
    onTestFinished(() => server.close())
    const laptop = laptopWith({ '.one/one_auth': `${session}\n`, '.one/one_endpoint': `${server.url}/RPC2\n` })
    return { server, ...(await openAccount('opennebula', laptop, overrides)) }
  }

  test('variables take precedence over files, and the files of other clouds are no accounts', async () => {
    const files = { '.one/one_auth': 'a:b', '.one/one_endpoint': 'http://a/', auth: 'c:d e', yaml: 'clouds: {}' }
    const laptop = laptopWith(files, { ONE_AUTH: '~/auth', ONE_XMLRPC: 'http://b/' })
    const accounts = [{ settings: { credentials: join(laptop.home, 'auth'), endpoint: 'http://b/' } }]
    expect(await findOpennebulaAccounts(laptop)).toMatchObject({ accounts })
    expect(await findOpennebulaAccounts({ ...laptop, file: join(laptop.home, 'auth') })).toMatchObject({ accounts })
    expect((await findOpennebulaAccounts({ ...laptop, file: join(laptop.home, 'yaml') })).accounts).toEqual([])
  })

  test('a gateway has one token, also after lost responses, and only that one is revoked', async () => {
    const { server, infrastructure, openAgent, removeAll } = await start({}, 'alice:mine')
    server.user.tokens.set('mine', { expiration: -1, group: 100 })
    const predecessor = await openAgent()
    for (const _ of ['revocation', 'new token']) {
      void server.failNext('reset', /user\.login/)
      await expect(openAgent()).rejects.toMatchObject({ code: 'unavailable' })
    }
    const agent = await openAgent()
    expect(await agent.checkSettings(signal)).toEqual([])
    await expect(predecessor.account(signal)).rejects.toMatchObject({ code: 'auth' })
    expect([...server.user.tokens.values()]).toMatchObject([{ group: 100 }, { group: 100 }])
    expect(JSON.stringify(await infrastructure.list(signal))).not.toMatch(/[\da-f]{40}/)
    await removeAll()
    expect([...server.user.tokens.keys()]).toEqual(['mine'])
  })

  test('a token that would expire is discarded, and the password is copied only with consent', async () => {
    const { server, infrastructure, openAgent } = await start()
    Object.assign(server.user, { authDriver: 'ldap', maxTokenSeconds: 86_400 })
    expect((await infrastructure.plan(SPEC, signal)).credential.isCopy).toBe(true)
    await expect(openAgent()).rejects.toMatchObject({ code: 'denied' })
    expect(await (await openAgent(CONSENTED)).account(signal)).toMatchObject({ id: 'alice (3)' })
    expect(server.user.tokens.size).toBe(0)
  })

  test('the plan names all problems at once', async () => {
    const { server, problems } = await start(
      { gateway_endpoint: 'http://localhost:2633/RPC2', volume_datastore: '0' },
      'alice:mine',
    )
    server.networks.set(9, 'internet')
    server.user.authDriver = 'ldap'
    server.user.tokens.set('mine', { expiration: 2 ** 32, group: -1 })
    expect(await problems(RESTRICTED)).toMatch(
      /private \(ID 4\), internet \(ID 9\).*volume_datastore.*gateway_endpoint.*--ssh-from.*token expires/s,
    )
  })

  test('of several networks, the plan takes the one that all templates name', async () => {
    const { server, infrastructure, problems } = await start()
    server.networks.set(9, 'internet')
    const template = (id: string, nic: string) => ({
      id,
      name: id,
      uid: 0,
      gid: 0,
      mode: '604',
      body: `<NIC>${nic}</NIC>`,
    })
    server.templates.splice(
      0,
      Infinity,
      template('10', '<NETWORK_ID>9</NETWORK_ID>'),
      template('11', '<NETWORK>internet</NETWORK>'),
    )
    const plan = await infrastructure.plan(SPEC, signal)
    expect([plan.problems, plan.resources[0]?.name]).toEqual([[], 'internet'])
    server.templates.push(template('12', '<NETWORK_ID>4</NETWORK_ID>'))
    expect(await problems(SPEC)).toContain('several networks')
  })

  test('doctor and the plan refuse a template that a launch would refuse', async () => {
    const { server, openAgent } = await start()
    const body = '<DISK><IMAGE>root</IMAGE><PERSISTENT>YES</PERSISTENT></DISK>'
    server.templates.push({ id: '10', name: 'Debian 13', uid: 0, gid: 0, mode: '604', body })
    const refusal = { message: expect.stringContaining('its persistent image root') }
    const launches = [true, false].map((isGateway) => ({ flavor: '1x2048', image: '10', isGateway }))
    expect(await findRefusals(await openAgent(), launches, signal)).toMatchObject([refusal])
    const { home } = laptopWith({ auth: OPENNEBULA_SESSION })
    const section = `endpoint = ${server.url}/RPC2\ncredentials = ${home}/auth\ncheck_permissions = off`
    const settings = decodeAgentSettings(`driver = opennebula\n[opennebula]\n${section}`, 'agent.conf')
    const results = await checkCloud({ ...settings, stateFolder: home }, { environment: {}, signal })
    expect(results.filter(({ isOk }) => !isOk)).toMatchObject([{ name: 'image', ...refusal }])
  })

  test('with a public network, only the gateway needs an address in it', async () => {
    const { server, launchGateway } = await start({ network: 'private', public_network: 'internet' })
    server.networks.set(9, 'internet')
    expect(await launchGateway()).toMatchObject({
      addresses: { private: '10.4.0.1', public: '10.9.0.1' },
      site: { forwardsPorts: true },
    })
  })
})

describe('CloudStack', () => {
  const { apikey, secretkey } = CLOUDSTACK_KEYS
  const start = async (...networks: FakeNetwork[]) => {
    const server = await startCloudstackServer()
    onTestFinished(() => server.close())
    server.networking.networks = networks
    const laptop = laptopWith(
      {},
      { CLOUDSTACK_ENDPOINT: server.url, CLOUDSTACK_KEY: apikey, CLOUDSTACK_SECRET: secretkey },
    )
    return { server, networking: server.networking, ...(await openAccount('cloudstack', laptop)) }
  }

  test("copies only the selected profile's keys, and only with consent", async () => {
    const { server } = await start(NETWORKS.open)
    const profile = (name: string, secret: string) =>
      `[${name}]\nendpoint = ${server.url}\nkey = ${apikey}\nsecret = ${secret}\n`
    const laptop = laptopWith(
      { '.cloudstack.ini': profile('cloudstack', 'other') + profile('lab', secretkey) },
      { CLOUDSTACK_REGION: 'lab' },
    )
    const { openAgent } = await openAccount('cloudstack', laptop)
    await expect(openAgent()).rejects.toMatchObject({ code: 'denied' })
    expect(await (await openAgent(CONSENTED)).account(signal)).toMatchObject({ region: 'geneva' })
  })

  test('says that a profile with only a password is unsupported', async () => {
    const laptop = laptopWith({ '.cmk/config': 'profile = a\n[a]\nurl = http://a/\npassword = x\napikey = \n' })
    expect((await findCloudstackAccounts(laptop)).accounts[0]?.problem?.message).toContain('no API keys')
  })

  test.each([false, true])(
    "a rebuilt gateway keeps its ports, which avoid the user's (expunge: %s)",
    async (mayExpunge) => {
      const { server, networking, launchGateway, removeAll } = await start(NETWORKS.isolated, NETWORKS.layer2)
      if (mayExpunge) server.allowExpunge()
      const port = String(Number(chooseFirstPort(SPEC.gateway, [])) + 9)
      const foreign = {
        id: 'web',
        ipaddressid: 'ip-1',
        ipaddress: '203.0.113.7',
        protocol: 'tcp',
        publicport: port,
        publicendport: port,
        privateport: '22',
      }
      networking.forwardingRules.push(foreign)
      const first = await launchGateway()
      await first.delete()
      const second = await launchGateway(2)
      expect(second.addresses).toEqual({ public: '203.0.113.7', private: '10.1.0.2', ports: first.addresses.ports })
      const own = { virtualmachineid: second.id, openfirewall: 'true' }
      expect(networking.forwardingRules).toMatchObject([foreign, own, own, own])
      await second.delete()
      await removeAll()
      expect(networking.forwardingRules).toEqual([foreign])
    },
  )

  test("a gateway leaves the forwarding rules of another gateway, and those that lead to its cluster's machines", async () => {
    const { networking, launchGateway, removeAll } = await start(NETWORKS.isolated)
    const others = [ownTag(FOREIGN_AGENT), SPEC.gateway].map((agent, at) => ({
      ...{ id: agent, ipaddressid: 'ip-1', ipaddress: '203.0.113.7', protocol: 'tcp', privateport: '22' },
      ...{ publicport: `${2000 + at}`, publicendport: `${2000 + at}`, virtualmachinename: FOREIGN_INSTANCE.name },
      virtualmachinedisplayname: `${FOREIGN_INSTANCE.name}-${agent}`,
    }))
    networking.forwardingRules.push(...others)
    await launchGateway()
    await removeAll()
    expect(networking.forwardingRules).toEqual(others)
  })

  test('a gateway keeps its ports when lower ones become free, and exposing it again changes no rule', async () => {
    const { networking, infrastructure, launchGateway } = await start(NETWORKS.isolated)
    const port = String(chooseFirstPort(SPEC.gateway, []))
    networking.forwardingRules.push({
      ...{ id: 'web', ipaddressid: 'ip-1', ipaddress: '203.0.113.7', protocol: 'tcp' },
      ...{ publicport: port, publicendport: port, privateport: '80' },
    })
    const { id, addresses } = await launchGateway()
    networking.forwardingRules.shift()
    networking.forwardingRules.reverse()
    const rules = [...networking.forwardingRules]
    expect(await infrastructure.expose(SPEC, id, signal)).toEqual(addresses)
    expect(networking.forwardingRules).toEqual(rules)
  })

  test('the port ranges of a gateway of 0.4.0, which overlap with the current ones, are replaced', async () => {
    const { networking, infrastructure, launchGateway } = await start(NETWORKS.isolated)
    const { id } = await launchGateway()
    const rangesOf = () => networking.forwardingRules.map((rule) => [rule['publicport'], rule['publicendport']])
    const current = rangesOf()
    const [ssh = {}, tcp = {}, udp = {}] = networking.forwardingRules
    const portAt = (offset: number) => String(Number(ssh['publicport']) + offset)
    networking.forwardingRules = [
      ssh,
      { ...tcp, publicendport: portAt(35) },
      { ...udp, publicport: portAt(4), publicendport: portAt(35) },
    ]
    await infrastructure.expose(SPEC, id, signal)
    expect(rangesOf()).toEqual(current)
  })

  test('only ssh is forwarded to a gateway without a second cloud', async () => {
    const { networking, infrastructure, launchGateway } = await start(NETWORKS.isolated)
    const { id } = await launchGateway()
    await infrastructure.expose({ ...CONSENTED, isOpen: false }, id, signal)
    expect(networking.forwardingRules).toMatchObject([{ privateport: '22' }])
  })

  test('heads are open only for a second cloud, and ssh follows --ssh-from', async () => {
    const { networking, create, openAgent } = await start(NETWORKS.filtered)
    const agent = await openAgent(CONSENTED)
    expect(await agent.checkSettings(signal)).toMatchObject([{ isAboutPublicPorts: true }])
    const openPorts = async (isPublic: boolean) => {
      const id = await agent.create({ ...newOrder(MACHINES.cloudstack), isPublic }, signal)
      const groups = networking.groups.filter((group) =>
        networking.members.get(id)?.get('securitygroupids')?.includes(group.id),
      )
      return groups.flatMap(({ ingressrule }) =>
        ingressrule.map(({ startport, cidr }) => (cidr ? `${startport} ${cidr}` : 'members')),
      )
    }
    expect(await openPorts(false)).toEqual(['members'])
    expect(await openPorts(true)).toEqual(['members', '4001 0.0.0.0/0', '51820 0.0.0.0/0'])
    const own = networking.groups.find(({ name }) => name === `muster-${SPEC.gateway}-gateway`)
    own?.ingressrule.push({ ruleid: 'mine', protocol: 'tcp', startport: 443, endport: 443, cidr: '0.0.0.0/0' })
    for (const _ of ['first', 'again']) await create({ ...RESTRICTED, isOpen: false })
    const rules = networking.groups
      .filter(({ name }) => name.includes(SPEC.gateway))
      .flatMap(({ ingressrule }) => ingressrule)
      .filter(({ cidr }) => cidr)
    expect(rules.map(({ startport, cidr }) => `${startport} ${cidr}`)).toEqual(['443 0.0.0.0/0', '22 192.0.2.0/24'])
  })

  test('says that a security group must wait until its machines are expunged', async () => {
    const { networking, infrastructure, launchGateway, removeAll } = await start(NETWORKS.filtered)
    const gateway = await launchGateway()
    await gateway.delete()
    await expect(removeAll()).rejects.toThrow('until its machines are expunged')
    networking.expunge(gateway.id)
    await removeAll()
    expect(await infrastructure.list(signal)).toMatchObject([{ gateway: FOREIGN_AGENT }])
  })

  test('the plan names all problems at once', async () => {
    const { server, networking, problems } = await start({ ...NETWORKS.isolated, networkofferingconservemode: false })
    networking.egressRules = []
    server.deniedCommands.add('createPortForwardingRule')
    expect(await problems(RESTRICTED)).toMatch(
      /no public IP.*blocks outbound.*--ssh-from.*allow createPortForwardingRule\./s,
    )
  })

  test.each([
    ['no usable network', [NETWORKS.layer2]],
    ['inside (ID net-1), campus (ID net-3)', [NETWORKS.isolated, NETWORKS.open]],
    ['is a VPC tier', [{ ...NETWORKS.isolated, vpcid: 'vpc' }]],
  ])('refuses to choose a network: %s', async (message, networks) => {
    const { problems, create } = await start(...networks)
    expect(await problems()).toContain(message)
    await expect(create()).rejects.toMatchObject({ code: 'invalid' })
  })
})
