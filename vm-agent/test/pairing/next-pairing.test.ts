import { PIN_TTL_MS } from '@muster/protocol/wire/machines/pairings.ts'
import type { PairingEffect } from '@muster/vm-agent/pairing/pairing-events.ts'
import { expect, test } from 'vitest'
import {
  alice,
  createStory,
  guessWrong,
  introduce,
  keyring,
  machine,
  pairedStory,
  problem,
  type Story,
  showingStory,
  types,
} from './story.ts'

test('a new machine requests a PIN and shows it', () => {
  const story = createStory()
  expect(types(story.happen({ type: 'start' }))).toEqual(['request'])
  story.issue()
  expect(story.state).toMatchObject({ phase: 'showing', live: { wrongTries: 0, expiresAt: story.at + PIN_TTL_MS } })
})

test('a claimant who proves the PIN and sends a keyring becomes the owner, and the console is cleared', () => {
  const { story, pairingId } = showingStory()
  const claimed = story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  expect(types(claimed)).toEqual(['begin-handshake', 'poll'])
  expect(types(introduce(story))).toEqual(['close-mailbox', 'complete'])
  const completed = story.happen({ type: 'completed', claimId: alice.claimId, machine })
  expect(completed).toEqual([{ type: 'remember', claimId: alice.claimId, machine, keyring }])
  expect(story.state).toMatchObject({ phase: 'paired', machine })
})

test('three wrong guesses invalidate the PIN, and the next one comes after a pause', () => {
  const { story, pairingId } = showingStory()
  expect(types(guessWrong(story, pairingId, 'clm_a'))).toEqual(['reject', 'drop-keys'])
  expect(types(guessWrong(story, pairingId, 'clm_b'))).toEqual(['reject', 'drop-keys'])
  expect(types(guessWrong(story, pairingId, 'clm_c'))).toEqual(['reject', 'drop-keys', 'close-mailbox', 'burn'])
  expect(story.state).toMatchObject({ phase: 'pausing', until: story.at + 5_000 })
  expect(story.wait(4_999)).toEqual([])
  expect(types(story.wait(1))).toEqual(['request'])
})

test('the pause doubles with each invalidated PIN up to ten minutes, and resets after a quiet hour', () => {
  const { story, pairingId } = showingStory()
  let current = pairingId
  const pauses: number[] = []
  for (let burned = 0; burned < 10; burned++) {
    for (const claim of ['a', 'b', 'c']) guessWrong(story, current, `clm_${burned}${claim}`)
    const pause = story.state.phase === 'pausing' ? story.state.until - story.at : Number.NaN
    pauses.push(pause)
    story.wait(pause)
    current = story.issue()
  }
  expect(pauses.map((ms) => ms / 1000)).toEqual([5, 10, 20, 40, 80, 160, 320, 600, 600, 600])
  for (let quarter = 0; quarter < 4; quarter++) {
    story.wait(PIN_TTL_MS)
    current = story.issue()
  }
  for (const claim of ['x', 'y', 'z']) guessWrong(story, current, `clm_${claim}`)
  expect(story.state).toMatchObject({ phase: 'pausing', until: story.at + 5_000 })
})

test('a coordinator that forgets a PIN after two guesses cannot bypass the pause', () => {
  const { story, pairingId } = showingStory()
  guessWrong(story, pairingId, 'clm_a')
  guessWrong(story, pairingId, 'clm_b')
  story.happen({ type: 'poll-failed', pairingId, failure: { kind: 'gone' } })
  expect(story.state.phase).toBe('pausing')
})

test('an expired PIN is replaced automatically and reported as expired immediately', () => {
  const { story } = showingStory()
  expect(story.wait(PIN_TTL_MS - 1)).toEqual([])
  expect(types(story.wait(1))).toEqual(['close-mailbox', 'burn', 'request'])
})

test('a claim in progress outlives its PIN, but its failure does not restore the PIN', () => {
  const { story, pairingId } = showingStory()
  story.wait(PIN_TTL_MS - 1)
  story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  expect(story.wait(10)).toEqual([])
  const ended = story.happen({ type: 'handshake-ended', claimId: alice.claimId, outcome: 'protocol' })
  expect(types(ended)).toEqual(['reject', 'drop-keys', 'close-mailbox', 'burn', 'request'])
})

test.each(['burned', 'expired', 'completed'] as const)(
  'a pairing that the coordinator reports as %s gets a new PIN',
  (mailbox) => {
    const { story, pairingId } = showingStory()
    story.wait(60_000)
    expect(types(story.happen({ type: 'polled', pairingId, mailbox, claimant: undefined }))).toEqual([
      'close-mailbox',
      'request',
    ])
  },
)

test('a coordinator that lost its data gets a new request, with a delay if that repeats too quickly', () => {
  const { story, pairingId } = showingStory()
  story.wait(60_000)
  expect(types(story.happen({ type: 'poll-failed', pairingId, failure: { kind: 'gone' } }))).toEqual([
    'close-mailbox',
    'request',
  ])
  const again = story.issue()
  expect(types(story.happen({ type: 'poll-failed', pairingId: again, failure: { kind: 'gone' } }))).toEqual([
    'close-mailbox',
  ])
  expect(story.state).toMatchObject({ phase: 'offline', outage: { retryAt: story.at + 5_000 } })
})

test('an abandoned claim restores the PIN, does not count as a wrong guess, and is not resumed', () => {
  const { story, pairingId } = showingStory()
  story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  const waiting = story.happen({ type: 'polled', pairingId, mailbox: 'waiting', claimant: undefined })
  expect(types(waiting)).toEqual(['drop-keys', 'poll'])
  expect(story.state).toMatchObject({ phase: 'showing', live: { wrongTries: 0 } })
  const again = story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  expect(types(again)).toEqual(['poll'])
})

test('a claim that replaces the first starts its own handshake', () => {
  const { story, pairingId } = showingStory()
  story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  const bob = { claimId: 'clm_2', accountId: 'acc_bob', login: 'bob' }
  const effects = story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: bob })
  expect(types(effects)).toEqual(['drop-keys', 'begin-handshake', 'poll'])
})

test('a claim that never confirms is rejected after two minutes', () => {
  const { story, pairingId } = showingStory()
  story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  expect(story.wait(119_999)).toEqual([])
  expect(types(story.wait(1))).toEqual(['reject', 'drop-keys'])
  expect(story.state.phase).toBe('showing')
})

test('too many claims invalidate the PIN', () => {
  const { story, pairingId } = showingStory()
  for (let claim = 0; claim < 20; claim++) {
    expect(story.state.phase).toBe('showing')
    const claimant = { ...alice, claimId: `clm_${claim}` }
    story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant })
    story.happen({ type: 'polled', pairingId, mailbox: 'waiting', claimant: undefined })
  }
  expect(story.state.phase).toBe('pausing')
})

test('an unreachable coordinator is retried with backoff, capped at 30 seconds', () => {
  const story = createStory()
  story.happen({ type: 'start' })
  const waits: number[] = []
  for (let failure = 0; failure < 8; failure++) {
    const request = story.state.phase === 'requesting' ? story.state.request : -1
    story.happen({ type: 'request-failed', request, failure: problem })
    const wait = story.state.phase === 'offline' ? story.state.outage.retryAt - story.at : Number.NaN
    waits.push(wait / 1000)
    expect(types(story.wait(wait))).toEqual(['request'])
  }
  expect(waits).toEqual([1, 2, 4, 8, 16, 30, 30, 30])
})

test('a network change retries an unreachable coordinator immediately and resets the backoff', () => {
  const story = createStory()
  story.happen({ type: 'start' })
  const fail = () => {
    const request = story.state.phase === 'requesting' ? story.state.request : -1
    story.happen({ type: 'request-failed', request, failure: problem })
    return story.state.phase === 'offline' ? story.state.outage.retryAt - story.at : Number.NaN
  }
  for (let failure = 0; failure < 6; failure++) expect(types(story.wait(fail()))).toEqual(['request'])
  expect(fail()).toBe(30_000)
  expect(types(story.happen({ type: 'network-changed' }))).toEqual(['request'])
  expect(fail()).toBe(1_000)
})

test('a network change makes a displayed PIN usable again, and has no effect while all is well', () => {
  const { story, pairingId } = showingStory()
  expect(story.happen({ type: 'network-changed' })).toEqual([])
  story.happen({ type: 'poll-failed', pairingId, failure: problem })
  expect(story.happen({ type: 'network-changed' })).toEqual([{ type: 'poll', pairingId, isProbe: true }])
})

test('a network change does not shorten a delay requested by the coordinator', () => {
  const story = createStory()
  story.happen({ type: 'start' })
  const busy = {
    kind: 'problem',
    spread: 0.5,
    problem: { cause: 'busy', detail: 'later', retryAfterMs: 90_000 },
  } as const
  story.happen({ type: 'request-failed', request: 1, failure: busy })
  expect(story.happen({ type: 'network-changed' })).toEqual([])
})

test('a retry delay requested by the coordinator is honored, up to a limit', () => {
  const busy = (retryAfterMs: number) =>
    ({ kind: 'problem', spread: 0.5, problem: { cause: 'busy', detail: 'later', retryAfterMs } }) as const
  for (const [requested, given] of [
    [90_000, 90_000],
    [10, 1000],
    [86_400_000, 600_000],
  ] as const) {
    const story = createStory()
    story.happen({ type: 'start' })
    story.happen({ type: 'request-failed', request: 1, failure: busy(requested) })
    expect(story.state).toMatchObject({ phase: 'offline', outage: { retryAt: story.at + given } })
  }
})

test('a PIN stays on the console while the coordinator is unreachable, and is probed without long waits', () => {
  const { story, pairingId } = showingStory()
  story.happen({ type: 'poll-failed', pairingId, failure: problem })
  expect(story.state).toMatchObject({ phase: 'showing', outage: { failures: 1 } })
  expect(story.wait(1000)).toEqual([{ type: 'poll', pairingId, isProbe: true }])
  story.happen({ type: 'poll-failed', pairingId, failure: problem })
  expect(story.state).toMatchObject({ outage: { failures: 2 } })
  story.wait(2000)
  story.happen({ type: 'polled', pairingId, mailbox: 'waiting', claimant: undefined })
  expect(story.state).toMatchObject({ phase: 'showing', outage: undefined })
})

test('an agreed claim is resent if the coordinator did not respond, and abandoned if it forgot the claim', () => {
  const { story, pairingId } = showingStory()
  story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  introduce(story)
  story.happen({ type: 'complete-failed', claimId: alice.claimId, failure: problem })
  expect(types(story.wait(1000))).toEqual(['complete'])
  const gone = story.happen({ type: 'complete-failed', claimId: alice.claimId, failure: { kind: 'gone' } })
  expect(types(gone)).toContain('close-mailbox')
})

test.each<[string, (story: Story) => readonly PairingEffect[]]>([
  ['before the proof', (story) => story.happen({ type: 'introduced', claimId: alice.claimId, keyring })],
  ['for another account', (story) => introduce(story, { ...keyring, accountId: 'acc_eve' })],
  ['in words that do not fit', (story) => story.happen({ type: 'bad-message', claimId: alice.claimId })],
])('a claimant who sends a keyring %s is rejected, and the PIN stays', (_, send) => {
  const { story, pairingId } = showingStory()
  story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  expect(types(send(story))).toEqual(['reject', 'drop-keys'])
  expect(story.state).toMatchObject({ phase: 'showing', live: { wrongTries: 0 } })
})

test('a claimant who proves the PIN and then goes silent does not become the owner, and the PIN returns', () => {
  const { story, pairingId } = showingStory()
  story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  story.happen({ type: 'handshake-ended', claimId: alice.claimId, outcome: 'confirmed' })
  expect(types(story.wait(120_000))).toEqual(['reject', 'drop-keys'])
  expect(story.state.phase).toBe('showing')
})

test('a paired machine shows a new PIN when a local user requests one', () => {
  const { story } = pairedStory()
  expect(types(story.happen({ type: 'renew' }))).toEqual(['forget', 'request'])
})

test('responses to requests for an earlier PIN change nothing', () => {
  const { story, pairingId } = showingStory()
  story.wait(PIN_TTL_MS)
  story.issue()
  const { state } = story
  expect(story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })).toEqual([])
  expect(story.happen({ type: 'poll-failed', pairingId, failure: { kind: 'gone' } })).toEqual([])
  expect(story.happen({ type: 'request-failed', request: 1, failure: problem })).toEqual([])
  expect(story.happen({ type: 'completed', claimId: alice.claimId, machine })).toEqual([])
  expect(story.state).toBe(state)
})

test('a local user gets a new PIN, but cannot bypass the pause after wrong guesses', () => {
  const { story, pairingId } = showingStory()
  expect(types(story.happen({ type: 'renew' }))).toEqual(['close-mailbox', 'burn', 'request'])
  const current = story.issue()
  expect(current).not.toBe(pairingId)
  for (const claim of ['a', 'b', 'c']) guessWrong(story, current, `clm_${claim}`)
  expect(story.happen({ type: 'renew' })).toEqual([])
})

test('a machine that its owner removed stays idle until a local user requests a new PIN', () => {
  const { story } = pairedStory()
  expect(story.happen({ type: 'forgotten' })).toEqual([])
  expect(story.state.phase).toBe('forgotten')
  expect(story.wait(3_600_000)).toEqual([])
  expect(types(story.happen({ type: 'renew' }))).toEqual(['forget', 'request'])
})

test('a machine that is set to join a cluster withdraws its PIN, and only root can request another', () => {
  const { story, pairingId } = showingStory()
  story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  expect(types(story.happen({ type: 'membership', isMember: true }))).toEqual(['drop-keys', 'close-mailbox', 'burn'])
  expect(story.state.phase).toBe('member')
  expect([story.happen({ type: 'start' }), story.wait(PIN_TTL_MS)]).toEqual([[], []])
  expect(types(story.happen({ type: 'renew' }))).toEqual(['request'])
})

test('a PIN that was requested earlier is no longer shown', () => {
  const story = createStory()
  story.happen({ type: 'start' })
  story.happen({ type: 'membership', isMember: true })
  story.issue()
  expect(story.state.phase).toBe('member')
  expect(types(story.happen({ type: 'membership', isMember: false }))).toEqual(['request'])
})

test('an owner stays the owner of a machine that joins a cluster', () => {
  const { story } = pairedStory()
  expect(story.happen({ type: 'membership', isMember: true })).toEqual([])
  expect(story.state.phase).toBe('paired')
})

test('the proof, keyring or completion of one claim does not count for another', () => {
  const { story, pairingId } = showingStory()
  guessWrong(story, pairingId, 'clm_0')
  story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice })
  story.happen({ type: 'handshake-ended', claimId: 'clm_0', outcome: 'confirmed' })
  expect(story.state).toMatchObject({ phase: 'handshaking', isProven: false })
  story.happen({ type: 'handshake-ended', claimId: alice.claimId, outcome: 'confirmed' })
  expect(story.happen({ type: 'introduced', claimId: 'clm_0', keyring })).toEqual([])
  introduce(story)
  story.happen({ type: 'completed', claimId: 'clm_0', machine })
  expect(story.state.phase).toBe('completing')
})

test('the response to an earlier request for a PIN is ignored', () => {
  const { story } = showingStory()
  story.happen({ type: 'renew' })
  const pin = { locator: 'WDJB', secret: machine.machineToken }
  story.happen({ type: 'issued', request: 1, pairingId: 'pair_old', pin, verificationUrl: '' })
  expect(story.state.phase).toBe('requesting')
})

test('joining a cluster does not forget wrong guesses', () => {
  const { story, pairingId } = showingStory()
  guessWrong(story, pairingId, 'clm_0')
  story.happen({ type: 'membership', isMember: true })
  expect(story.state).toMatchObject({ phase: 'member', guard: { burned: 1 } })
})

test('a machine that its coordinator has forgotten shows no PIN when it leaves a cluster', () => {
  const { story } = pairedStory()
  story.happen({ type: 'forgotten' })
  story.happen({ type: 'membership', isMember: false })
  expect(story.state.phase).toBe('forgotten')
})

test('a claim gets one handshake, however often its mailbox is polled', () => {
  const { story, pairingId } = showingStory()
  const poll = () => types(story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant: alice }))
  expect([poll(), poll()]).toEqual([['begin-handshake', 'poll'], ['poll']])
})

test('claims that displace each other use up the PIN, and the last one gets no handshake', () => {
  const { story, pairingId } = showingStory()
  let effects: readonly string[] = []
  for (let count = 0; count < 100 && !effects.includes('burn'); count++) {
    const claimant = { ...alice, claimId: `clm_${count}` }
    effects = types(story.happen({ type: 'polled', pairingId, mailbox: 'claimed', claimant }))
  }
  expect(effects).toContain('burn')
  expect(effects.filter((type) => type === 'begin-handshake' || type === 'poll')).toEqual([])
})

test('a stale failure or removal changes nothing for a machine that is paired or in a cluster', () => {
  const member = createStory()
  member.happen({ type: 'membership', isMember: true })
  member.happen({ type: 'forgotten' })
  const stories = [pairedStory().story, member]
  for (const story of stories) story.happen({ type: 'request-failed', request: story.state.request, failure: problem })
  expect(stories.map(({ state }) => state.phase)).toEqual(['paired', 'member'])
})
