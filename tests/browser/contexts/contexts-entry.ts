import { planContext } from '@muster/contexts/plan/plan-context.ts'
import type { InstanceFacts } from '@muster/contexts/resources/facts.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { printDocument } from '@muster/contexts/userdata/document.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { createClaimantChannel, createMachineChannel } from '@muster/protocol/pairing/channel.ts'
import {
  checkClaimant,
  confirmMachine,
  finishClaimant,
  type HandshakeOptions,
  respondToClaimant,
  startClaimant,
} from '@muster/protocol/pairing/handshake.ts'
import { parsePin } from '@muster/protocol/pairing/pin.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'

/** Facts about a fictitious machine. */
export const FACTS: InstanceFacts = {
  hostname: 'bench',
  fqdn: 'bench.example.org',
  cpus: 4,
  memoryMiB: 8192,
  architecture: 'x86_64',
  os: { id: 'debian', version: '12', name: 'Debian GNU/Linux 12' },
  address: '192.0.2.7',
  metadata: { publicKeys: [] },
}

/** A keyring with one client. */
const KEYRING: Keyring = {
  accountId: `acc_${'0'.repeat(26)}`,
  version: 1,
  clients: [
    {
      signing: 'k'.repeat(43),
      sealing: `age1${'q'.repeat(58)}`,
      name: 'laptop',
      addedAt: '2026-11-22T10:00:00Z',
    },
  ],
}

/** Serializes the result of decoding and planning a text, including secrets, for comparison. */
export function analyze(text: string): string {
  const document = decodeContext(text)
  const { plan, diagnostics } = planContext(document, FACTS)
  const boot = [...document.bootBlock.settings]
  const isPrintedBack = printDocument(document) === text
  return JSON.stringify({ plan, diagnostics, boot, isPrintedBack, scripts: document.scripts }, reveal)
}

/**
 * Runs both sides of a pairing with seeded random bytes, then seals and opens one message. The result therefore depends
 * on the curve, the hash and the cipher.
 */
export function pair(typedPin: string, seed: number): string {
  const options: HandshakeOptions = {
    binding: { pairingId: 'pair_1', claimId: 'clm_1', accountId: 'acc_1', agentPublicKey: 'A'.repeat(43) },
    secret: parsePin(typedPin).secret,
    random: seededBytes(seed),
  }
  const first = startClaimant(options)
  const second = respondToClaimant(options, first.send)
  const third = confirmMachine(first.next, second.send)
  const fourth = checkClaimant(second.next, third.send)
  const claimantKeys = finishClaimant(third.next, fourth.send)
  const frame = createClaimantChannel(claimantKeys).seal({ type: 'introduce', keyring: KEYRING })
  const opened = createMachineChannel(fourth.next).open(frame)
  return JSON.stringify({ first: encodeBase64url(first.send), frame, opened }, reveal)
}

/** Returns a deterministic byte source (the linear congruential generator from Numerical Recipes). */
function seededBytes(seed: number): HandshakeOptions['random'] {
  let state = seed >>> 0
  const next = () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0
    return state >>> 24
  }
  return { bytes: (length) => Uint8Array.from({ length }, next) }
}

function reveal(_key: string, value: unknown): unknown {
  // JSON.stringify has already called toJSON, which masks a Secret, so unwrap secrets through their parent object.
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return { bytes: encodeBase64url(value) }
  if (Array.isArray(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [
      name,
      inner instanceof Secret ? { revealed: inner.reveal() } : inner,
    ]),
  )
}
