import { expect, test } from 'vitest'
import { allowedForwards, formatRules } from '../../src/forwarding/nat-rules.ts'

const host = { ports: { first: 42_000, last: 42_004 }, addresses: ['10.0.0.2'] }
const good = { port: 42_000, target: '10.0.0.5', wireguardPort: 51_820 }

test.each([
  ["the host's own ssh port", { port: 22, target: '10.0.0.6' }],
  ["another machine's second port", { port: 42_001, target: '10.0.0.6' }],
  ['a pair of ports that ends outside the range', { port: 42_004, target: '10.0.0.6' }],
  ['a port that is taken', { port: 42_000, target: '10.0.0.6' }],
  ['the host itself', { port: 42_002, target: '10.0.0.2' }],
  ['loopback', { port: 42_002, target: '127.0.0.53' }],
  ['the metadata service', { port: 42_002, target: '169.254.169.254' }],
  ['an octal address', { port: 42_002, target: '012.0.0.2' }],
  ['nftables syntax', { port: 42_002, target: '10.0.0.6; flush ruleset' }],
])('an entry with %s is dropped, and the others are kept', (_, bad) => {
  expect(allowedForwards([good, bad], host)).toEqual([good])
})

test('no forwarded port bypasses the bastion', () => {
  const forwardsSsh = (hasBastion: boolean) => formatRules([good], { ...host, hasBastion }).includes('10.0.0.5:22\n')
  expect([forwardsSsh(false), forwardsSsh(true)]).toEqual([true, false])
})

test('no rule lacks an address or a port, because nft would then keep the previous table', () => {
  expect(formatRules([good], { ...host, addresses: [] })).not.toContain('dnat to')
  expect(formatRules([{ port: 42_000, target: '10.0.0.5' }], host)).not.toContain('udp dport')
})
