import type { MemberView } from '@muster/mesh/mesh.ts'
import type { SpotWish } from '@muster/protocol/wire/clusters.ts'
import { createSeededRandom, type Random } from '@muster/runtime/time/random.ts'
import { createSilenceWatch } from '../src/clusters/silence-watch.ts'
import type { ServiceWish } from '../src/places/change-places.ts'
import { evictionNews } from '../src/places/eviction-news.ts'
import {
  EMPTY_LEDGER,
  type Ledger,
  type LedgerEffect,
  type LedgerEvent,
  nextLedger,
  type PlaceChange,
} from '../src/places/ledger.ts'
import { DEFAULT_LIMITS } from '../src/places/limits.ts'
import { mayJoin, type PlaceEffect, type PlaceEvent } from '../src/places/next-place.ts'
import type { Place } from '../src/places/place.ts'
import { DEFAULT_SILENCE_LIMIT_MS } from '../src/places/silence.ts'
import { askCloud } from './ask-cloud.ts'
import { createEvictions, type Evictions } from './evictions.ts'
import { createFences } from './fences.ts'
import { listen } from './listen.ts'
import { type MissingProtection, misunderstand } from './missing-protection.ts'
import { createQuietTime } from './quiet-time.ts'
import { headAndWorkers } from './sample-wishes.ts'
import { type CloudLies, SimulatedCloud, type SimulatedMachine } from './simulated-cloud.ts'
import { createSlowAnswers, type SlowAnswers } from './slow-answers.ts'
import { createViolations, type Violations } from './violations.ts'

const AGENT = 'simulated'
const silenceLimitMs = DEFAULT_SILENCE_LIMIT_MS
const limits = DEFAULT_LIMITS
const bootLimitMs = 900_000
/** The cluster of each simulated world. */
export const CLUSTER = 'clu_1'
const STEP_MS = 5_000
const LIST_EVERY_MS = 60_000

/** The real ledger with a cloud that lies, in virtual time; the agent may die between any two of its steps. */
export class World {
  readonly cloud: SimulatedCloud
  readonly random: Random
  readonly isCreateRepeatable: boolean
  now = 1_800_000_000_000
  /** What is on the agent's disk: the ledger, and the requests whose text is there. */
  ledger: Ledger = EMPTY_LEDGER
  #requests = new Set<string>()
  #effects: LedgerEffect[] = []
  readonly #answers: SlowAnswers
  #listAt = 0
  /** Places whose token was used, with the instance that used it. */
  readonly joined: Map<string, string> = new Map()
  /** Of the cloud in its cluster. */
  name = 'here'
  wishes: readonly ServiceWish[] = []
  /** Names of places. */
  drained: ReadonlySet<string> = new Set()
  /** Of the workers. */
  spot: SpotWish | undefined
  /** Whether the machine of a place has a job; left out when there are none. */
  isBusy: ((place: Place) => boolean) | undefined
  /** Those that ran when their machine was taken back. */
  lostJobs = 0
  /** Machines that the cloud takes back. */
  readonly evictions: Evictions = createEvictions()
  /** The agent hears nobody. */
  isCutOff = false
  /** What a mesh tells the agent; without one, it hears each machine that runs. */
  meshView: readonly MemberView[] | undefined
  /** How often the agent has died. */
  deaths = 0
  /** Whether a service works, so that those that need it may start. */
  isReady = (service: string): boolean => this.serving(service) > 0
  /** Hears of each change of a place, as the hooks of a real agent do. */
  onChange: (change: PlaceChange) => void = () => undefined
  readonly #isFenced = createFences()
  readonly #silenceOf = createSilenceWatch()
  readonly #quiet = createQuietTime(() => this.#inputs())
  /** Those whose machines finish their work in the quiet time. */
  #draining: readonly Place[] = []
  /** When anything may have changed last that others can see. */
  changedAt = 0
  readonly #violations: Violations
  /** What must never happen, and did. */
  readonly violations: readonly string[]
  readonly #without: MissingProtection | undefined
  #oldLedger: Ledger = EMPTY_LEDGER

  /** @param original - of whose state folder this agent has a copy: both use one key and one account */
  constructor(seed: number, lies: CloudLies, without?: MissingProtection, original?: World) {
    this.random = createSeededRandom(seed)
    this.#answers = createSlowAnswers(this.random)
    this.isCreateRepeatable = seed % 2 === 0
    this.#without = without
    const isRepeatable = this.isCreateRepeatable && without !== 'lock'
    this.cloud = original?.cloud ?? new SimulatedCloud(seed, this.random, lies, isRepeatable)
    this.#violations = createViolations(this.cloud)
    this.violations = this.#violations.found
    if (original !== undefined) {
      this.now = original.now
      this.ledger = original.ledger
      this.joined = new Map(original.joined)
    }
    this.#tell({ type: 'deployed', cluster: CLUSTER })
  }

  /** Tells the agent whether another one uses its key. */
  noticeRival(isThere = true): void {
    this.#tell({ type: 'rival', isThere })
  }

  /** Another agent takes over, without the journal of this one; then the cluster is deployed again. */
  replaceAgent(): void {
    this.ledger = this.#without === 'first-list' ? { ...EMPTY_LEDGER, former: new Map() } : EMPTY_LEDGER
    // The mesh tells it anew who is there.
    this.joined.clear()
    for (const machine of this.cloud.machines.values()) machine.hasTried = false
    this.#violations.replaceAgent(this.now)
    this.#requests = new Set()
    this.#effects = []
    this.#answers.clear()
    this.#listAt = 0
    this.#tell({ type: 'deployed', cluster: CLUSTER })
  }

  wish(count: number, build = 'one'): void {
    this.wishes = headAndWorkers(count, build, this.spot)
  }

  /** Has about this part of the members drained, and all others resumed. */
  drain(part: number): void {
    const members = [...this.ledger.places.values()].filter(({ phase }) => phase === 'joined')
    this.drained = new Set(members.filter(() => this.random.fraction() < part).map(({ name }) => name))
  }

  /** Lets time pass. @param deaths - part of steps in which the agent is killed */
  run(steps: number, deaths = 0): void {
    for (let step = 0; step < steps; step += 1) {
      this.now += STEP_MS
      this.#oldLedger = this.ledger
      if (this.#quiet.lasts(this.now)) this.#passQuietly()
      else this.#steer()
      if (this.now >= this.#listAt) {
        this.#listAt = this.now + LIST_EVERY_MS
        this.#tell({ type: 'listed', instances: this.cloud.list(this.now) })
      }
      const lifetime = this.random.fraction() < deaths ? this.random.integer(6) : Number.POSITIVE_INFINITY
      this.#work(lifetime)
    }
  }

  /** Tells the agent all that it would see by itself. */
  #steer(): void {
    const before = this.ledger
    if (this.cloud.hasChanged(this.now) || this.evictions.isAny) this.changedAt = this.now
    for (const [place, event] of this.#answers.arriving(this.now)) this.#tell({ type: 'place', news: { place, event } })
    this.#bootMachines()
    this.#takeBack()
    const { news, unheard, doubted } = listen(this)
    for (const one of news) this.#tell({ type: 'place', news: one })
    this.#tell({ type: 'silence', ...this.#silenceOf({ unheard, doubted }, this.now) })
    const wish = { cluster: CLUSTER, cloud: this.name, services: this.wishes, drained: this.drained }
    this.#tell({ type: 'wish', wish, facts: { isReady: this.isReady } })
    this.#tell({ type: 'due' })
    if (this.ledger === before && this.#effects.length + unheard.length + doubted.length === 0) this.#rest()
  }

  /** Until something changes, further steps find nothing to do either, unless they wait for something. */
  #rest(): void {
    const places = [...this.ledger.places.values()]
    const isWaiting = this.#answers.isAny || this.evictions.isAny || places.some(({ phase }) => phase === 'wanted')
    if (isWaiting || this.ledger.alarm !== undefined || this.ledger.silent.size > 0) return
    this.#draining = this.isBusy === undefined ? [] : places.filter(({ phase }) => phase === 'draining')
    const until = Math.min(this.cloud.nextChangeAt(this.now), ...places.map(({ dueAt }) => dueAt))
    this.#quiet.begin(until)
  }

  /** A step in which the agent would hear nothing new. It draws as many numbers as any other: a seed gives one run. */
  #passQuietly(): void {
    this.#silenceOf({ unheard: [], doubted: [] }, this.now)
    for (const _ of ['silence', 'wish', 'due']) this.random.fraction()
  }

  /** All that the agent's decisions depend on besides time. */
  #inputs(): readonly unknown[] {
    const isBusy = this.#draining.every((place) => this.#isWorking(place))
    const ready = this.wishes.flatMap(({ dependsOn }) => dependsOn.map((service) => this.isReady(service)))
    const { ledger, wishes, drained, isCutOff, cloud, evictions, meshView } = this
    return [ledger, wishes, drained, isCutOff, cloud.changes, evictions.isAny, meshView, isBusy, ...ready]
  }

  /** Cuts a member off from the others, though its cloud says that it runs. @param forMs - from now */
  mute(forMs: number, place: string): void {
    this.cloud.mute(this.joined.get(place) ?? '', this.now + forMs)
    this.changedAt = this.now
  }

  /** Ends machines whose time has come; the others tell their agent what they know, again and again. */
  #takeBack(): void {
    for (const name of this.evictions.due(this.now)) {
      const machine = this.machineOf(name)
      if (machine === undefined || machine.gonesAt <= this.now) continue
      if (this.#isWorking(this.ledger.places.get(name))) this.lostJobs += 1
      machine.gonesAt = this.now
    }
    for (const place of this.ledger.places.values()) {
      const event = evictionNews(place, this.evictions.noticeOf(place.name))
      if (event !== undefined) this.#tell({ type: 'place', news: { place: place.name, event } })
    }
    for (const place of this.ledger.places.values()) {
      if (place.phase !== 'draining' || this.isBusy === undefined || this.#isWorking(place)) continue
      this.#tell({ type: 'place', news: { place: place.name, event: { type: 'drained' } } })
    }
  }

  #isWorking(place: Place | undefined): boolean {
    return place !== undefined && this.#without !== 'drain' && this.isBusy?.(place) === true
  }

  /** Names of places whose machines are members. */
  members(service: string): string[] {
    return this.places(service).flatMap(({ phase, name }) => (phase === 'joined' ? [name] : []))
  }

  places(service: string): readonly Place[] {
    return [...this.ledger.places.values()].filter(({ slot }) => slot.service === service)
  }

  /** The place of a machine that has joined, drawn by chance. */
  anyMember(): string {
    const places = [...this.joined.keys()]
    return places[this.random.integer(Math.max(1, places.length))] ?? ''
  }

  /** The machine that has joined for a place. */
  machineOf(place: string): SimulatedMachine | undefined {
    return this.cloud.machines.get(this.joined.get(place) ?? '')
  }

  /** Whether the other members hear the machine of a place. */
  isMember({ name, slot }: Place): boolean {
    const { silentUntil = 0, gonesAt = 0 } = this.machineOf(name) ?? {}
    return silentUntil <= this.now && gonesAt > this.now && !this.#isFenced(this.ledger, slot)
  }

  serving(service: string): number {
    return this.members(service).length
  }

  #tell(event: LedgerEvent): void {
    const believed = misunderstand(event, this.#without, this.cloud, this.now)
    const [{ now, isCreateRepeatable }, chance] = [this, this.random.fraction()]
    const rules = { now, isCreateRepeatable, chance, agent: AGENT, silenceLimitMs, limits, bootLimitMs }
    const { ledger, effects, changes } = nextLedger(this.ledger, believed, rules)
    if (ledger !== this.ledger) this.changedAt = this.now
    this.ledger = ledger
    for (const { after } of changes) if (after.phase === 'gone') this.#requests.delete(after.name)
    for (const change of changes) this.onChange(change)
    this.#effects.push(...effects)
  }

  /** Carries out what is to be done, until nothing is left or the agent dies. */
  #work(lifetime: number): void {
    if (this.#effects.length > 0) this.changedAt = this.now
    let left = lifetime
    const later: LedgerEffect[] = []
    for (let effect = this.#effects.shift(); effect !== undefined; effect = this.#effects.shift()) {
      if (effect.type === 'place' && this.#answers.isAwaited(effect.place)) {
        later.push(effect)
        continue
      }
      left -= 1
      // Killed before the request is on disk, before it is sent, or before the answer is.
      if (left < 0) break
      if (effect.type === 'remove-surplus') this.#removeSurplus(effect.instance)
      else if (effect.type === 'report-strays') continue
      else if (effect.type === 'check-account') {
        this.#tell({ type: 'account', account: { id: 'tester', region: undefined } })
      } else {
        const event = this.#perform(effect.place, effect.effect)
        left -= 1
        if (left < 0) break
        this.#takeAnswer(effect, event)
      }
    }
    this.#effects = later
    if (left < 0) this.#restart()
  }

  #takeAnswer({ place, effect }: Extract<LedgerEffect, { type: 'place' }>, event: PlaceEvent | undefined): void {
    if (event === undefined || (effect === 'create' && this.#answers.hold(place, event, this.now))) return
    this.#tell({ type: 'place', news: { place, event } })
  }

  #removeSurplus(instance: string): void {
    const owner = [...this.ledger.places.values()].find(({ name }) => this.joined.get(name) === instance)
    this.#violations.checkSurplus(instance, owner)
    this.cloud.remove(instance, this.now)
  }

  #restart(): void {
    this.deaths += 1
    this.#answers.clear()
    if (this.#without === 'journal') this.ledger = this.#oldLedger
    this.#effects = []
    this.#listAt = 0
    for (const name of this.ledger.places.keys()) {
      const event: PlaceEvent = { type: 'restarted', wasRequested: this.#requests.has(name) }
      this.#tell({ type: 'place', news: { place: name, event } })
    }
  }

  #perform(name: string, effect: PlaceEffect): PlaceEvent | undefined {
    const place = this.ledger.places.get(name)
    if (place === undefined) return undefined
    if (effect === 'drain') return this.#isWorking(place) ? undefined : { type: 'drained' }
    if (effect === 'create') this.#requests.add(name)
    const event = askCloud(this.cloud, place, effect, { now: this.now, agent: AGENT })
    if (effect === 'create') this.#violations.checkCreated(name)
    return event
  }

  /** Machines that have booted show their token, once. */
  #bootMachines(): void {
    for (const machine of this.cloud.living(this.now)) {
      if (machine.bootsAt > this.now || machine.hasTried || machine.state !== 'running') continue
      const place = this.ledger.places.get(machine.mark.name)
      // An agent without its journal may find its place later.
      if (place === undefined) continue
      machine.hasTried = true
      const peer = `peer of ${machine.id}`
      const member = this.joined.get(place.name)
      if (this.#without !== 'token' && (member !== undefined || !mayJoin(place, peer))) continue
      this.#violations.checkJoined(place, machine.id, member, this.now)
      this.joined.set(place.name, machine.id)
      const event = { type: 'joined', peer, address: machine.id, isWorker: place.slot.service !== 'head' } as const
      this.#tell({ type: 'place', news: { place: place.name, event } })
    }
  }
}
