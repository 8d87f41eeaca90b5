import { decodeAgentSettings, requireDriver } from '@muster/cloud-agent/agent/agent-settings.ts'
import { expect, test } from 'vitest'

const decode = (text: string) => decodeAgentSettings(text, 'agent.conf')

test('reads the driver with its section, and the limits of the owner', () => {
  const settings = decode(`driver = openstack
max_machines = 20
announce = /ip4/198.51.100.4/tcp/4002, /dns/agent.example.org/tcp/4002
[openstack]
credentials = /etc/muster/clouds.yaml
network = private
`)
  expect(settings.driver).toMatchObject({ name: 'openstack', settings: { network: 'private', interface: 'public' } })
  expect(settings.limits).toMatchObject({ machines: 20, cpus: undefined, launchesPerMinute: 60 })
  expect(settings.announce).toHaveLength(2)
})

test('without a file there are defaults, and no driver', () => {
  const settings = decode('')
  expect(settings).toMatchObject({ stateFolder: '/var/lib/muster-cloud-agent', listen: ['/ip4/0.0.0.0/tcp/4002'] })
  expect(() => requireDriver(settings)).toThrow(expect.objectContaining({ code: 'missing' }))
})

test.each([
  ['driver = nova', /agent.conf:1:10: driver must be one of process, openstack/],
  ['driver = ec2', /ec2.region is missing/],
  ['driver = process\n[openstack]\nnetwork = x', /unknown key "openstack.network"/],
  ['listen = 0.0.0.0:4002', /listen must be 1 to 8 addresses/],
  ['state = here', /state must be an absolute path/],
])('refuses %j', (text, message) => {
  expect(() => decode(text)).toThrow(message)
})

test('reads who else may use the cloud, each with limits', () => {
  const text = `users = alice, carol/pool, cern:atlas users, acc_01jd0000000000000000000000
driver = process
[user.alice]
max_machines = 10
max_cpus = 40
max_memory_mib = 65536
launches_per_minute = 5
max_money_per_month = 199.5 EUR
[user.carol/pool]
max_machines = 0
[user.cern:atlas users]
max_money_per_month = 199.5 EUR
`
  const moneyPerMonth = { amount: 199.5, currency: 'EUR' }
  const allowances = {
    alice: { machines: 10, cpus: 40, memoryMiB: 65_536, launchesPerMinute: 5, moneyPerMonth },
    'carol/pool': { machines: 0 },
    'cern:atlas users': { moneyPerMonth },
    acc_01jd0000000000000000000000: {},
  }
  const users = Object.entries(allowances).map(([account, allowance]) => ({ account, allowance }))
  expect(decode(text)).toMatchObject({ users, hasRemoteUsers: true })
  expect(decode('remote_users = off').hasRemoteUsers).toBe(false)
})
