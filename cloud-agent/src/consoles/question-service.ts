import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { CloudsApi } from '@muster/protocol/api/clouds-api.ts'
import type { PendingQuestion } from '@muster/protocol/wire/consoles.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { createTaskGroup, type TaskGroup } from '@muster/runtime/async/task-group.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'

/** Answers questions of people while the exchange goes on. */
export interface Questions {
  readonly service: Service
  /** Begins with those that are new; the coordinator gives each again until it has its answer. */
  take(questions: readonly PendingQuestion[]): void
}

/** What the questions need. */
export interface QuestionsDeps {
  readonly log: Log
  /** With the token of this agent. */
  api(): Pick<CloudsApi, 'answerQuestion'>
  /** @returns undefined for what is no question */
  answer(question: string, signal: AbortSignal): Promise<string | undefined>
}

/** Questions that the coordinator passes on. */
export function createQuestions({ log, api, answer }: QuestionsDeps): Questions {
  const underWay = new Set<string>()
  let tasks: TaskGroup | undefined

  const reply = async ({ id, question }: PendingQuestion, signal: AbortSignal) => {
    try {
      const sealed = await answer(question, signal)
      if (sealed === undefined) log.warn({ id }, 'the coordinator has passed on a question of an unknown format')
      else await api().answerQuestion(id, { answer: sealed }, { signal })
    } catch (error) {
      signal.throwIfAborted()
      if (!(error instanceof ApiError)) throw error
      log.warn({ id, error }, 'the coordinator did not take an answer')
    } finally {
      underWay.delete(id)
    }
  }

  return {
    take(questions) {
      for (const question of questions) {
        if (tasks === undefined || underWay.has(question.id)) continue
        underWay.add(question.id)
        tasks.start((signal) => reply(question, signal))
      }
    },
    service: {
      name: 'questions',
      async run({ signal, ready }) {
        const group = createTaskGroup(signal)
        tasks = group
        ready()
        await Promise.race([aborted(signal), group.failure])
        await group.settled()
      },
    },
  }
}
