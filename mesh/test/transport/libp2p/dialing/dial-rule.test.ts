import { multiaddr } from '@multiformats/multiaddr'
import { describe, expect, test } from 'vitest'
import { createDialLimiter } from '../../../../src/transport/libp2p/dialing/dial-limiter.ts'
import { allowedAddresses, createDialRule } from '../../../../src/transport/libp2p/dialing/dial-rule.ts'

const entry = (address: string, internal = false) =>
  ({ address, internal, family: 'IPv4', netmask: '255.255.255.0', mac: '', cidr: null }) as const
const OFFICE = { lo: [entry('127.0.0.1', true)], eth0: [entry('10.1.2.3')] }
const CLOUD = { lo: [entry('127.0.0.1', true)], eth0: [entry('198.51.100.7')] }
const EVERYWHERE = ['/ip4/0.0.0.0/tcp/4001']

describe('a node that dials addresses from untrusted parties', () => {
  test.each([
    '127.0.0.1',
    '127.9.9.9',
    '::1',
    '::ffff:127.0.0.1',
    '::ffff:10.0.0.1',
    '64:ff9b::7f00:1',
    '2002:7f00:1::1',
    '0.0.0.0',
    '::',
    '169.254.169.254',
    'fe80::1',
    'fd00:ec2::254',
    '100.100.100.200',
    '168.63.129.16',
    '224.0.0.1',
    '255.255.255.255',
    '192.168.1.1',
    '172.16.0.1',
    'fd12::1',
    'nonsense',
  ])('does not dial %s', (ip) => {
    expect(createDialRule(EVERYWHERE, CLOUD)(ip)).toBe(false)
    expect(createDialRule(EVERYWHERE, OFFICE)(ip)).toBe(false)
  })

  test('dials public addresses, and private ones only in its own networks', () => {
    for (const ip of ['198.51.100.9', '2001:db8::1', '1.1.1.1'])
      expect(createDialRule(EVERYWHERE, CLOUD)(ip)).toBe(true)
    expect(createDialRule(EVERYWHERE, OFFICE)('10.9.9.9')).toBe(true)
    expect(createDialRule(EVERYWHERE, CLOUD)('10.9.9.9')).toBe(false)
    expect(createDialRule(['/ip4/192.168.0.4/tcp/1'], OFFICE)('192.168.7.7')).toBe(true)
    expect(createDialRule(['/ip4/192.168.0.4/tcp/1'], OFFICE)('10.1.2.9')).toBe(false)
  })

  test('dials loopback only when it listens nowhere else', () => {
    expect(createDialRule(['/ip4/127.0.0.1/tcp/0'], OFFICE)('127.0.0.1')).toBe(true)
    expect(createDialRule(EVERYWHERE, { lo: OFFICE.lo })('127.0.0.1')).toBe(true)
    expect(createDialRule(['/ip4/127.0.0.1/tcp/0', '/ip4/10.1.2.3/tcp/0'], OFFICE)('127.0.0.1')).toBe(false)
  })

  test('resolves names itself, and dials the checked addresses', async () => {
    const names: Readonly<Record<string, readonly string[]>> = {
      'good.example': ['198.51.100.9', '2001:db8::9'],
      'rebind.example': ['127.0.0.1', '169.254.169.254', '198.51.100.10'],
    }
    const resolve = async (name: string) => {
      const found = names[name]
      if (found === undefined) throw new Error('ENOTFOUND')
      return found
    }
    const expected = [
      '/dns4/good.example/tcp/4001',
      '/dns/rebind.example/tcp/22',
      '/dns4/none.example/tcp/1',
      '/dnsaddr/good.example',
      '/ip4/127.0.0.1/tcp/5432',
      '/ip4/198.51.100.11/tcp/4001',
    ].map((address) => multiaddr(address))
    const allowed = await allowedAddresses(expected, createDialRule(EVERYWHERE, CLOUD), resolve)
    expect(allowed.map(String)).toEqual([
      '/ip4/198.51.100.9/tcp/4001',
      '/ip6/2001:db8::9/tcp/4001',
      '/ip4/198.51.100.10/tcp/22',
      '/ip4/198.51.100.11/tcp/4001',
    ])
  })
})

test('each tenant has a limit of concurrent dials, and does not wait for others', async () => {
  const mutex = createDialLimiter(2)
  const { signal } = new AbortController()
  const begun: string[] = []
  const ends: (() => void)[] = []
  const dial = (party: string, name: string, until = signal) =>
    mutex(party, until, () => {
      begun.push(name)
      return new Promise<void>((resolve) => ends.push(resolve))
    })
  const given = new AbortController()
  const greedy = ['a1', 'a2', 'a3'].map((name) => dial('a', name))
  const late = dial('a', 'a4', given.signal)
  void dial('b', 'b1')
  expect(begun).toEqual(['a1', 'a2', 'b1'])
  given.abort()
  await expect(late).rejects.toMatchObject({ code: 'unreachable' })
  ends[0]?.()
  await greedy[0]
  await Promise.resolve()
  expect(begun).toEqual(['a1', 'a2', 'b1', 'a3'])
  for (const end of ends) end()
  await Promise.all(greedy)
})
