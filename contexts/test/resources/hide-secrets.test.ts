import { shorten } from '@muster/protocol/encoding/printable.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { expect, test } from 'vitest'
import { hideSecrets } from '../../src/resources/hide-secrets.ts'

const VALUE = 'q7Rt-secret_of-the-pool'

test('a text reveals no secret, wherever it is truncated', () => {
  const text = `before ${VALUE} between ${VALUE} after`
  for (let length = 1; length <= text.length; length++) {
    const shown = hideSecrets(shorten(text, length), [new Secret(VALUE)])
    expect(shown, `${length}`).not.toContain(VALUE.slice(0, 4))
  }
  expect(hideSecrets(text, [new Secret(VALUE)])).toBe('before •••••• between •••••• after')
})

test('other texts stay as they are', () => {
  for (const text of ['', 'a…', '… and 3 more', 'equal…']) expect(hideSecrets(text, [new Secret(VALUE)])).toBe(text)
})
