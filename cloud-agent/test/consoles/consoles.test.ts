import type { Cloud } from '@muster/cloud-agent/cloud/cloud.ts'
import { CloudError } from '@muster/cloud-agent/cloud/cloud-error.ts'
import { answerQuestion } from '@muster/cloud-agent/consoles/answer-question.ts'
import { createConsoleOf } from '@muster/cloud-agent/consoles/console-of.ts'
import { createFreshQuestions } from '@muster/cloud-agent/consoles/fresh-questions.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { drawParty, openParty, type Party } from '@muster/protocol/orders/party.ts'
import { openSealed } from '@muster/protocol/orders/sealed.ts'
import { signStatement } from '@muster/protocol/orders/statement.ts'
import { ConsoleAnswer, type ConsoleQuestion, MAX_CONSOLE_CHARS } from '@muster/protocol/wire/consoles.ts'
import type { Keyring } from '@muster/protocol/wire/keyring.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { describe, expect, test } from 'vitest'
import { SAMPLE_CLUSTER, samplePlace } from '../places/sample-place.ts'

const signal = new AbortController().signal
const NOW = Date.UTC(2026, 0, 31, 12)
const clock = createVirtualClock(NOW)
const places = [samplePlace({ phase: 'joined', instance: 'vm-0' }), samplePlace({ slot: { slot: 1 }, phase: 'asked' })]
const ledger = () => ({ places: new Map(places.map((place) => [place.name, place])) })
const worker = (slot: number) => ({ service: 'worker', cloud: 'here', slot, generation: 1 })
const consoleOf = (console: Cloud['console'], hasConsoles = true) => {
  const traits = { maxUserDataBytes: 0, isCreateRepeatable: true, hasConsoles, hasSpot: false }
  return createConsoleOf({ clock, cloud: { console, traits }, settings: { driver: { name: 'opennebula' } }, ledger })
}
const login = consoleOf(async (id) => `${id} login:`)

describe('the console of a machine', () => {
  test('is that of its instance, from the end if it is long', async () => {
    expect(await login(SAMPLE_CLUSTER, worker(0), signal)).toBe('vm-0 login:')
    const long = consoleOf(async () => `${'x'.repeat(MAX_CONSOLE_CHARS)}end`)
    const text = await long(SAMPLE_CLUSTER, worker(0), signal)
    expect([text.length, text.slice(-3)]).toEqual([MAX_CONSOLE_CHARS, 'end'])
  })

  test.each([
    ['machine-gone', login, worker(2)],
    ['machine-gone', login, { ...worker(0), generation: 2 }],
    ['not-created', login, worker(1)],
    ['console-empty', consoleOf(async () => undefined), worker(0)],
    ['no-consoles', consoleOf(async () => undefined, false), worker(0)],
    [
      'cloud-silent',
      consoleOf(async () => {
        throw new CloudError('denied', 'no right to read it')
      }),
      worker(0),
    ],
    [
      'cloud-silent',
      consoleOf(async () => {
        throw new TypeError('a driver that reads what is not there')
      }),
      worker(0),
    ],
  ])('is refused with the next step: %s', async (code, read, machine) => {
    const refused = expect(read(SAMPLE_CLUSTER, machine, signal)).rejects
    await refused.toMatchObject({ code, hint: expect.stringMatching(/\.$/) })
  })

  test('is not waited for longer than a person waits', async () => {
    const silent = consoleOf(
      (_, limit) => new Promise((_resolve, reject) => limit.addEventListener('abort', () => reject(limit.reason))),
    )
    const refused = expect(silent(SAMPLE_CLUSTER, worker(0), signal)).rejects.toMatchObject({ code: 'cloud-silent' })
    await clock.advance(8_000)
    await refused
  })
})

describe('a question through the coordinator', async () => {
  const random = createSeededRandom(3)
  const [owner, coordinator] = [await openParty(await drawParty(random)), await openParty(await drawParty(random))]
  const client = { ...owner.keys, name: 'laptop', addedAt: '2026-01-01T00:00:00Z' }
  const keyring: Keyring = { accountId: 'acc_01jd0000000000000000000000', version: 1, clients: [client] }
  const deps = {
    consoleOf: login,
    keyringOf: (cluster: string) => (cluster === SAMPLE_CLUSTER ? keyring : undefined),
    requireFresh: createFreshQuestions(createVirtualClock(NOW)),
  }
  const ask = async (signer: Party, change: Partial<ConsoleQuestion> = {}, known: Partial<typeof deps> = {}) => {
    const expiresAt = new Date(NOW + 30_000).toISOString()
    const question = { cluster: SAMPLE_CLUSTER, machine: worker(0), sealing: signer.keys.sealing, expiresAt, ...change }
    const signed = encodeBase64url(signStatement('console', question, signer.signer))
    const sealed = (await answerQuestion(signed, { ...deps, ...known }, signal)) ?? ''
    return { sealed, answer: decodeJson(ConsoleAnswer, await openSealed(signer.identity, sealed)) }
  }

  test('is answered for the client that has signed it, and for nobody else', async () => {
    const { sealed, answer } = await ask(owner)
    expect(answer).toEqual({ type: 'console', text: 'vm-0 login:' })
    await expect(openSealed(coordinator.identity, sealed)).rejects.toMatchObject({ code: 'forged' })
  })

  test('brings nothing to those whom the agent does not know as the owner', async () => {
    const refused = { answer: { type: 'refused', code: 'unknown-client' } }
    expect(await ask(coordinator)).toMatchObject(refused)
    expect(await ask(owner, {}, { keyringOf: () => undefined })).toMatchObject(refused)
    expect(await ask(owner, {}, { keyringOf: () => ({ ...keyring, clients: [] }) })).toMatchObject(refused)
  })

  // Clients let a question expire in 45 seconds.
  test.each([-150_000, 150_000])('is answered while the clocks differ by %d ms', async (skewMs) => {
    const expiresAt = new Date(NOW + skewMs + 45_000).toISOString()
    expect(await ask(owner, { expiresAt })).toMatchObject({ answer: { type: 'console' } })
  })

  test('is answered again only for as long as the coordinator may wait for it', async () => {
    const own = createVirtualClock(NOW)
    const known = { requireFresh: createFreshQuestions(own) }
    await ask(owner, {}, known)
    await own.advance(10_000)
    expect(await ask(owner, {}, known)).toMatchObject({ answer: { type: 'console' } })
    await own.advance(10_000)
    expect(await ask(owner, {}, known)).toMatchObject({ answer: { type: 'refused', code: 'expired' } })
    const expiresAt = new Date(own.now() + 45_000).toISOString()
    expect(await ask(owner, { expiresAt }, known)).toMatchObject({ answer: { type: 'console' } })
  })

  test.each([-150_000, 210_001])('that is kept back or valid for long is not answered (%d ms)', async (leftMs) => {
    const expiresAt = new Date(NOW + leftMs).toISOString()
    expect(await ask(owner, { expiresAt })).toMatchObject({ answer: { type: 'refused', code: 'expired' } })
  })

  test('that nobody has signed is none', async () => {
    expect(await answerQuestion('c2lnbmVk', deps, signal)).toBeUndefined()
  })
})
