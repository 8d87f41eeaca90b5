import { expect, test } from 'vitest'
import { createCommandLine } from './harness/command-line.ts'

const PEER = '12D3KooWAwGGhbEud18fiMbb2fmehejoTXoirFtp9iixcfaZa4Zq'

test.each([
  ['an address without a PeerId', ['--via', '/ip4/192.0.2.7/tcp/4002'], 64, 'is not a valid cloud agent address'],
  ['no address of a cluster that was never looked at', ['--via'], 1, 'No cached cloud agent address for "farm"'],
  ['no key that an agent could know', ['--via', `/ip4/192.0.2.7/tcp/4002/p2p/${PEER}`], 77, 'muster client link'],
])('no request is sent to a cloud agent with %s', async (_, via, code, args) => {
  using cli = createCommandLine('http://127.0.0.1:1')
  const ended = await cli.run(['cluster', 'show', 'farm', ...via])
  expect([ended.code, ended.stderr]).toEqual([code, expect.stringContaining(args)])
})

test('a cloud can be written off only at the coordinator', async () => {
  using cli = createCommandLine('http://127.0.0.1:1')
  const ended = await cli.run(['cluster', 'delete', 'farm', '--forget', 'cern', '--via'])
  expect([ended.code, ended.stderr]).toEqual([64, expect.stringContaining('cannot be combined with --via')])
})

test.each([
  [['explain', '--via', 'farm'], 'next: "farm" was parsed as the agent address for --via. Put --via last.'],
  [['resume', 'farm', '--json'], 'muster cluster unpause farm'],
])('a missing argument of %j comes with a suggestion', async (args, hint) => {
  using cli = createCommandLine('http://127.0.0.1:1')
  const ended = await cli.run(['cluster', ...args])
  expect([ended.code, ended.stderr]).toEqual([64, expect.stringContaining(hint)])
})
