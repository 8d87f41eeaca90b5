import { expect, test } from 'vitest'
import { formatInvitation, parseInvitation } from '../../src/ssh/invitation.ts'

const KEY = `ssh-ed25519 ${'A'.repeat(68)}`
const bastion = { address: '192.0.2.1', port: 22, hostKey: KEY, target: 'head-0.lab' }
const TARGET = {
  cluster: 'lab',
  head: { service: 'head', address: bastion.address, bastion },
  hostKeys: new Map(Object.entries({ head: KEY, worker: KEY })),
}
const TEXT = formatInvitation(TARGET, { name: 'emmy', keys: [KEY] })

test('an invitation is one word, and survives line breaks', () => {
  expect(TEXT).toMatch(/^[\w+/=,:.-]+$/)
  expect(parseInvitation(TEXT.replaceAll(/.{72}/g, '$&\r\n'))).toMatchObject({ ...TARGET, user: 'emmy' })
})

test('a truncated, extended or oversized one is refused', () => {
  const many = Array.from({ length: 300 }, (_, at) => `,host.s${at}=${'A'.repeat(68)}`).join('')
  const texts = [
    ...Array.from(TEXT, (_, at) => TEXT.slice(0, at)),
    ...[',ProxyCommand=id', ',user=root', `,host.*=${'A'.repeat(68)}`, many].map((more) => TEXT + more),
    TEXT.replace('=lab', '=github.com'),
  ]
  for (const text of texts) expect(() => parseInvitation(text), text).toThrow('altered')
})

test.each(['cluster', 'user', 'address', 'port', 'gateway', 'target', 'host.worker', 'login'])(
  'its %s cannot carry an option, a command or a pattern',
  (field) => {
    for (const value of ['-F$2', '$2\nProxyCommand id', '$2;id', '$2`id`', '$2%d', '*', "$2'"])
      expect(() => parseInvitation(TEXT.replace(new RegExp(`(${field}=)([^,]+)`), `$1${value}`)), value).toThrow(
        'altered',
      )
  },
)
