import { parseSshUrl } from '@muster/runtime/workstation/ssh-address.ts'
import { expect, test } from 'vitest'

test.each([
  ['ssh://ws3', { host: 'ws3' }],
  ['ssh://ada@lab.example@ws3.example.org:2222/', { user: 'ada@lab.example', host: 'ws3.example.org', port: 2222 }],
  ['ssh://root@[2001:db8::1]', { user: 'root', host: '2001:db8::1' }],
])('%s is an ssh address', (text, expected) => {
  expect(parseSshUrl(text)).toEqual(expected)
})

test.each([
  'ssh://-oProxyCommand=evil',
  'ssh://-l@ws3',
  'ssh://ws3:0',
  'ssh://ws3:70000',
  'ssh://a b',
  'ssh://ws3/x',
  'ssh:ws3',
])('%s is refused', (text) => expect(() => parseSshUrl(text)).toThrow('not a valid ssh address'))
