import { hkdfSync } from 'node:crypto'
import { Secret } from '@muster/protocol/secret.ts'
import { expect, test } from 'vitest'
import { clusterSecret, secretNamesIn } from '../../src/deploy/cluster-secrets.ts'

const SEED = 'AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8'

test('a secret is the HKDF of the seed and name, and matches an independent implementation', () => {
  const expected = hkdfSync('sha256', Buffer.from(SEED, 'base64url'), '', 'munge', 32)
  expect(clusterSecret(new Secret(SEED), 'munge').reveal()).toBe(Buffer.from(expected).toString('hex'))
  expect(clusterSecret(new Secret(SEED), 'other').reveal()).not.toBe(clusterSecret(new Secret(SEED), 'munge').reveal())
})

test('finds the secrets that a context uses, in encoded scripts too', () => {
  const script = '#!/bin/sh\necho {{cluster.secret.pool}} {{cluster.secret.munge}} {{cluster.secret.Bad}}\n'
  expect(secretNamesIn(script)).toEqual(['munge', 'pool'])
  expect(secretNamesIn(Buffer.from(script).toString('base64'))).toEqual(['munge', 'pool'])
  expect(secretNamesIn('[hostname]\nhostname={{self.name}}\n')).toEqual([])
})
