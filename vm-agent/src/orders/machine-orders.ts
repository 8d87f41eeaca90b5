import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { PairingError } from '@muster/protocol/errors/coded-error.ts'
import type { Keyring, PartyKeys } from '@muster/protocol/wire/keyring.ts'
import type { ApplySummary, ContextReference } from '@muster/protocol/wire/machines.ts'
import { type ExchangeAnswer, MAX_EXCHANGED, type MachineExchange } from '@muster/protocol/wire/orders.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import { createTaskGroup } from '@muster/runtime/async/task-group.ts'
import type { Service, ServiceScope } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { AgentError } from '../machine/agent-error.ts'
import { createAnswers } from './answers.ts'
import type { Envelopes } from './envelopes.ts'
import type { MachineWork } from './machine-work.ts'
import { nextOrders } from './next-orders.ts'
import { createOrderEffects, type OrderEffects } from './order-effects.ts'
import type { OrderEvent } from './order-events.ts'
import { dropOrders, encodeOrders, saveOrders } from './orders-record.ts'
import {
  isFollowing,
  type OrdersState,
  type OrderWork,
  type OwnedMachine,
  ordersWithoutClients,
} from './orders-state.ts'

/** Dependencies of `createMachineOrders`. */
export interface MachineOrdersDeps {
  readonly log: Log
  readonly stateDir: string
  readonly work: MachineWork
  /** Random, 16 bytes as base64url. */
  readonly drawTicket: () => string
  /** Slow at the first call, which loads the cryptography. */
  readonly openEnvelopes: () => Promise<Envelopes>
  /** Called when console and coordinator may have news. */
  readonly onChange: () => void
  /** Called when an apply or undo has ended. */
  readonly onEnded: (end: { readonly context: ContextReference | undefined; readonly summary: ApplySummary }) => void
  readonly onNotice: (text: string) => void
  /** Writes durably that somebody has taken the machine over. @throws {AgentError} state-unusable */
  readonly onNewOwner: (owner: { readonly accountId: string; readonly login: string }) => Promise<void>
}

/** The part of an exchange that is about orders. */
export type OrderReport = Pick<MachineExchange, 'keyring' | 'access' | 'owner' | 'answers' | 'holding'>

/** The orders of this machine while the agent runs. */
export interface MachineOrders {
  readonly service: Service
  /** Sets the owner, whose clients are not known yet. */
  belongTo(machine: OwnedMachine): Promise<void>
  /**
   * Takes the clients whose orders count from now on, from one that has proved the PIN. Durable.
   *
   * @returns the keys of this machine
   * @throws {AgentError} other-account, state-unusable, state-damaged
   */
  introduce(keyring: Keyring): Promise<PartyKeys>
  /** The machine has no owner any more. @throws {AgentError} state-unusable */
  forget(): Promise<void>
  /** Whether there are answers that the coordinator has not confirmed. */
  hasAnswers(): boolean
  report(): Promise<OrderReport>
  /** Takes the coordinator's answer to a report. */
  take(answer: ExchangeAnswer, sent: OrderReport): Promise<void>
  isFollowing(context: Pick<ContextReference, 'id' | 'version'> | undefined): boolean
  /** The change that an order has begun. */
  work(): OrderWork | undefined
}

/** Shown on the console when the agent is asked to stop during a change. */
const STOPPING_NOTICE =
  'The agent was asked to stop: the change in progress ends, and the unfinished apply is taken back.'

/** Entry of the inbox, which is handled in order. */
interface Task {
  run(effects: OrderEffects): Promise<void>
  /** The agent stops, or has failed, before its turn has come. */
  drop(): void
}

/** @param first - undefined: the machine has no owner */
export function createMachineOrders(deps: MachineOrdersDeps, first: OrdersState | undefined): MachineOrders {
  const bell = createBell()
  const inbox: Task[] = []
  /** Orders that were received and not handled yet. */
  const unread = new Set<string>()
  const answers = createAnswers(openEnvelopes)
  let envelopes: Envelopes | undefined
  let state = first
  let written = ''
  let isOver = false

  async function openEnvelopes(): Promise<Envelopes> {
    envelopes ??= await deps.openEnvelopes()
    return envelopes
  }

  const put = (run: Task['run'], drop: Task['drop'] = () => undefined) => {
    if (isOver) return drop()
    inbox.push({ run, drop })
    bell.ring()
  }
  /** Runs a task in its turn; rejects as the task does. */
  const ask = <T>(task: () => Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      put(
        () => task().then(resolve, reject),
        () => reject(new Error('orders are not taken any more')),
      )
    })
  const dispatch = (event: OrderEvent) => put((effects) => handle(event, effects))

  async function handle(event: OrderEvent, effects: OrderEffects): Promise<void> {
    if (state === undefined) return
    const next = nextOrders(state, event)
    // First on disk, then answered and done.
    const isKept = await keep(next.state).then(() => true, noteFailure)
    const { accountId, heir } = next.state.authority
    if (accountId !== state.authority.accountId && heir !== undefined) {
      // The coordinator tells it again.
      if (!isKept) return
      await deps.onNewOwner({ accountId, login: heir }).catch(noteFailure)
    }
    state = next.state
    for (const effect of next.effects) effects.start(effect)
    deps.onChange()
  }

  /** A machine without known clients has nothing to remember. */
  async function keep(next: OrdersState): Promise<void> {
    if (next.authority.keyring.clients.length === 0) return
    const text = encodeOrders(next)
    if (text !== written) await saveOrders(deps.stateDir, text)
    written = text
  }

  /** A full disk must not keep the machine from obeying; at worst, it does not know after a restart how a change ended. */
  function noteFailure(error: unknown): false {
    if (!(error instanceof AgentError)) throw error
    deps.log.error({ error }, 'could not store the state of the orders')
    deps.onNotice(`${error.message}. ${error.hint ?? ''}`.trim())
    return false
  }

  async function introduce(keyring: Keyring): Promise<PartyKeys> {
    if (state === undefined) throw new Error('a machine without an owner takes no orders')
    if (keyring.accountId !== state.authority.accountId) {
      throw new AgentError('other-account', 'The PIN was used from another account, which was refused', {
        hint: 'Sign in as the owner of this machine. For another owner: muster-agent pair --yes',
      })
    }
    const { keys } = await openEnvelopes()
    const next = nextOrders(state, { type: 'introduced', keyring }).state
    await keep(next)
    state = next
    return keys
  }

  async function read(orderId: string, body: string): Promise<OrderEvent> {
    try {
      const opened = await (await openEnvelopes()).open(body)
      if (opened !== undefined) return { type: 'ordered', orderId, ...opened, snapshot: await deps.work.snapshot() }
    } catch (error) {
      noteFailure(error)
    }
    return { type: 'unreadable', orderId }
  }

  function receive(orderId: string, body: string): void {
    if (unread.has(orderId) || unread.size >= MAX_EXCHANGED) return
    unread.add(orderId)
    put(async (effects) => {
      await handle(await read(orderId, body), effects)
      unread.delete(orderId)
    })
  }

  async function take(
    { keyrings, access, handOver, orders }: ExchangeAnswer,
    sent: OrderReport,
    effects: OrderEffects,
  ): Promise<void> {
    if (sent.answers.length > 0) await handle({ type: 'heard', answers: sent.answers }, effects)
    const statements = keyrings.flatMap(bytesOf)
    if (handOver !== undefined) {
      const [offer = NO_BYTES] = bytesOf(handOver.offer)
      const [takeOver = NO_BYTES] = bytesOf(handOver.takeOver)
      await handle({ type: 'handed-over', offer, takeOver, keyrings: statements }, effects)
      return
    }
    // Before the orders: one of a client that they make known may be among them.
    if (statements.length > 0) await handle({ type: 'keyrings', statements }, effects)
    // After the keyrings, with which its signer may have come.
    for (const statement of access === undefined ? [] : bytesOf(access))
      await handle({ type: 'access', statement }, effects)
    for (const { orderId, body } of orders) receive(orderId, body)
  }

  async function loop(stop: AbortSignal, effects: OrderEffects): Promise<void> {
    while (!stop.aborted || effects.isChanging() || inbox.length > 0) {
      const task = inbox.shift()
      if (task !== undefined) await task.run(effects)
      // A change in progress ends first, and its end is reported.
      else await bell.rung(effects.isChanging() ? NEVER : stop).catch(() => undefined)
    }
  }

  async function run({ signal, ready }: ServiceScope): Promise<void> {
    const life = new AbortController()
    const tasks = createTaskGroup(life.signal)
    const effects = createOrderEffects({ ...deps, tasks, dispatch, stop: signal })
    const onStop = () => {
      if (effects.isChanging()) deps.onNotice(STOPPING_NOTICE)
    }
    signal.addEventListener('abort', onStop, { once: true })
    ready()
    try {
      await Promise.race([loop(signal, effects), tasks.failure])
    } finally {
      isOver = true
      for (const task of inbox.splice(0)) task.drop()
      life.abort(new DOMException('the agent stops', 'AbortError'))
      await tasks.settled()
    }
  }

  return {
    service: { name: 'orders', run },
    belongTo: ({ machineId, owner: { accountId } }) =>
      ask(async () => {
        state = ordersWithoutClients({ machineId, accountId })
      }),
    introduce: (keyring) => ask(() => introduce(keyring)),
    forget: () =>
      ask(async () => {
        state = undefined
        written = ''
        await dropOrders(deps.stateDir)
      }),
    hasAnswers: () => state?.held.some(({ unheard }) => unheard.length > 0) ?? false,
    async report() {
      const held = (state?.held ?? []).map(({ orderId }) => orderId)
      return {
        keyring: state?.keyringSeen ?? 0,
        access: state?.accessSeen ?? 0,
        ...(state === undefined || state.isOwnerDisputed ? {} : { owner: state.authority.accountId }),
        answers: state === undefined ? [] : await answers.seal(state),
        holding: [...new Set([...held, ...unread])].slice(0, MAX_EXCHANGED),
      }
    },
    take: (answer, sent) =>
      new Promise((resolve) => {
        put((effects) => take(answer, sent, effects).then(resolve), resolve)
      }),
    isFollowing: (context) => state !== undefined && isFollowing(state, context),
    work: () => state?.work,
  }
}

const NEVER = new AbortController().signal
const NO_BYTES = new Uint8Array()

/** Skips a text that is not base64url. */
function bytesOf(text: string): readonly Uint8Array[] {
  try {
    return [decodeBase64url(text)]
  } catch (error) {
    if (!(error instanceof PairingError)) throw error
    return []
  }
}
