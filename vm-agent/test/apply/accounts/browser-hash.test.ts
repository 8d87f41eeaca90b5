import { hashPassword } from '@muster/contexts/plugins/cernvm/hash-password.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { isHashOf } from '@muster/vm-agent/apply/accounts/password-hash.ts'
import { expect, test } from 'vitest'

test('a password hashed in a browser unlocks the account on the machine', () => {
  for (const [index, text] of ['x', 'correct horse', 'pässword', 'a'.repeat(70), 'b'.repeat(130)].entries()) {
    const hash = hashPassword(new Secret(text), new Uint8Array(16).fill(index * 7))
    expect(isHashOf(hash, new Secret(text)), text).toBe(true)
    expect(isHashOf(hash, new Secret(`${text} `)), text).toBe(false)
  }
})
