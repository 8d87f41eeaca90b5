import { PassThrough } from 'node:stream'
import { isRecord, parseJson } from '@muster/protocol/encoding/json.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { TSchema } from 'typebox'
import { Value } from 'typebox/value'
import { readProgram } from './read-program.ts'
import { EVENTS, type EventOf, type Method, RESULTS, type Requests, type ResultOf } from './requests.ts'
import { type ProgramRequest, summarizeErrors } from './transport.ts'

/** Requests to the program on a login node. It is started on first use, and again after a lost connection. */
export interface Session {
  /** @throws {CliError} cluster-unreachable, job-failed; what `onEvent` throws; the signal's reason */
  call<M extends Method>(
    method: M,
    params: Requests[M],
    signal: AbortSignal,
    onEvent?: (event: EventOf<M>) => void,
  ): Promise<ResultOf<M>>
  /** Ends the program unless a request is pending. Some sites allow only one channel for each login. */
  suspend(): Promise<void>
  /** Ends the program without waiting for it. */
  close(): void
  /** Whether the user's shell prints text at every login. */
  isNoisy(): boolean
}

/** How a session reaches its cluster. */
export interface SessionDeps {
  readonly host: string
  /** Aborts on Ctrl-C, which the terminal also sends to ssh. */
  readonly signal: AbortSignal
  /** The folder of runs that this computer has chosen there. */
  readStore(): Promise<string | undefined>
  /** Runs a shell command there, and throws if it fails. */
  execute(command: string, request: ProgramRequest): Promise<void>
  /** Turns the program's error message into an error. */
  explain(reason: string): CliError
}

type Message = Readonly<Record<string, unknown>>

/** One run of the program. */
interface Channel {
  readonly input: PassThrough
  readonly pending: Map<unknown, { onMessage(message: Message): void; reject(error: unknown): void }>
  readonly stop: AbortController
  ended?: Promise<void>
}

/** Marks the program's lines among what shell startup files print. */
const PREFIX = 'muster:{'

/** One line without `!` or inner single quotes, because the login shell may be csh or fish. */
const START = `sh -c '${[
  'try() { [ -x "$1" ] && exec "$1" -I -S -c "import sys; exec(eval(sys.stdin.buffer.readline()))"; }',
  'for python in "$MUSTER_PYTHON" /usr/bin/python3 /usr/libexec/platform-python; do try "$python"; done',
  'try "$(command -v python3 || bash -lc "command -v python3" </dev/null | tail -n 1)"',
  'echo "python3 was not found" >&2',
  'exit 127',
].join('; ')}'`

/** Creates a session. Requests are sent without waiting for the program to start, which saves a round trip. */
export function createSession({ host, signal: interrupted, readStore, execute, explain }: SessionDeps): Session {
  let current: Channel | undefined
  let [lastId, isNoisy] = [0, false]
  const send = ({ input }: Channel, message: unknown) => input.writable && input.write(`${JSON.stringify(message)}\n`)

  function open(store: string | undefined): Channel {
    const channel: Channel = { input: new PassThrough(), pending: new Map(), stop: new AbortController() }
    const { loader, digest, files } = readProgram()
    let hasGreeted = false
    function onLine(line: string): void {
      const at = line.indexOf(PREFIX)
      isNoisy ||= at !== 0
      const message = at < 0 ? undefined : parseJson(line.slice(at + PREFIX.length - 1))
      if (!isRecord(message)) return
      if (!hasGreeted && message['hasProgram'] === false) send(channel, { program: files })
      hasGreeted = true
      channel.pending.get(message['id'])?.onMessage(message)
    }
    function onEnd(error: unknown): void {
      if (current === channel) current = undefined
      for (const { reject } of channel.pending.values()) reject(error)
    }
    send(channel, loader)
    send(channel, { digest, names: Object.keys(files), store })
    channel.ended = execute(START, { input: channel.input, signal: channel.stop.signal, onLine }).then(
      () => onEnd(explainEarlyExit(host, hasGreeted)),
      onEnd,
    )
    return channel
  }

  function close(): void {
    current?.stop.abort(interrupted.reason)
    current = undefined
  }
  interrupted.addEventListener('abort', close)

  return {
    async call<M extends Method>(
      method: M,
      params: Requests[M],
      signal: AbortSignal,
      onEvent?: (event: EventOf<M>) => void,
    ) {
      const store = current ? undefined : await readStore()
      signal.throwIfAborted()
      current ??= open(store)
      const [channel, id] = [current, ++lastId]
      const { promise, resolve, reject } = Promise.withResolvers<ResultOf<M>>()
      const cancel = (error: unknown) => {
        channel.pending.delete(id)
        send(channel, { cancel: id })
        reject(error)
      }
      function check<T>(schemas: Partial<Record<Method, TSchema>>, value: unknown): T {
        const schema = schemas[method]
        if (schema !== undefined && Value.Check(schema, value)) return value as T
        throw new CliError('job-failed', `${host} sent an invalid response to "${method}"`)
      }
      function onMessage(message: Message): void {
        try {
          if ('event' in message) onEvent?.(check(EVENTS, message['event']))
          else if ('error' in message) reject(explain(summarizeErrors(String(message['error']))))
          else resolve(check(RESULTS, message['result']))
        } catch (error) {
          cancel(error)
        }
      }
      const onAbort = () => cancel(signal.reason)
      signal.addEventListener('abort', onAbort)
      channel.pending.set(id, { onMessage, reject })
      send(channel, { id, method, params })
      return await promise.finally(() => {
        channel.pending.delete(id)
        signal.removeEventListener('abort', onAbort)
      })
    },
    async suspend() {
      if (current === undefined || current.pending.size > 0) return
      const { input, ended } = current
      current = undefined
      input.end()
      await ended
    },
    close() {
      interrupted.removeEventListener('abort', close)
      close()
    },
    isNoisy: () => isNoisy,
  }
}

function explainEarlyExit(host: string, hasGreeted: boolean): CliError {
  if (hasGreeted) return new CliError('cluster-unreachable', `${host} closed the connection`, { hint: 'Try again.' })
  return new CliError('job-failed', `The shell on ${host} exited without running the command`, {
    hint: 'If ~/.bashrc there exits or starts another shell, make it do so only in interactive shells.',
  })
}
