import { ConsoleError } from '@muster/clusters/operations/console-error.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { sealFor } from '@muster/protocol/orders/sealed.ts'
import { readStatement, type Statement } from '@muster/protocol/orders/statement.ts'
import { type ConsoleAnswer, ConsoleQuestion } from '@muster/protocol/wire/consoles.ts'
import type { Keyring } from '@muster/protocol/wire/keyring.ts'
import type { ConsoleOf } from './console-of.ts'
import type { RequireFresh } from './fresh-questions.ts'

/** What answering depends on. */
export interface AnswerDeps {
  readonly consoleOf: ConsoleOf
  /** Clients of the owner of a cluster; undefined when the agent knows none, or does not serve it. */
  keyringOf(cluster: string): Keyring | undefined
  readonly requireFresh: RequireFresh
}

/**
 * Answers a question that came through the coordinator. The coordinator could have written it, so its signature counts.
 *
 * @returns the answer, sealed to whoever asks; undefined for what is no question
 */
export async function answerQuestion(
  question: string,
  deps: AnswerDeps,
  signal: AbortSignal,
): Promise<string | undefined> {
  const asked = read(question)
  if (asked === undefined) return undefined
  const answer = await answerFor(asked, deps, signal).catch((error: unknown): ConsoleAnswer => {
    if (!(error instanceof ConsoleError)) throw error
    const { code, message, hint } = error
    return { type: 'refused', code, message, ...(hint === undefined ? {} : { hint }) }
  })
  return sealFor([asked.value.sealing], new TextEncoder().encode(JSON.stringify(answer)))
}

function read(question: string): Statement<ConsoleQuestion> | undefined {
  try {
    return readStatement('console', ConsoleQuestion, decodeBase64url(question))
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}

async function answerFor(
  asked: Statement<ConsoleQuestion>,
  { consoleOf, keyringOf, requireFresh }: AnswerDeps,
  signal: AbortSignal,
): Promise<ConsoleAnswer> {
  const { by, value } = asked
  if (!knowsClient(keyringOf(value.cluster), by)) {
    throw new ConsoleError('unknown-client', 'The agent of this cloud does not know this browser or command line', {
      hint: 'Let it in: "muster client link" shows how on a command line, the settings page in a browser.',
    })
  }
  requireFresh(asked)
  return { type: 'console', text: await consoleOf(value.cluster, value.machine, signal) }
}
