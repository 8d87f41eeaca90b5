import { type NewCloudOwner, StoredCloudAccess } from '../wire/cloud-access.ts'
import {
  type AgentExchange,
  AgentExchangeAnswer,
  Cloud,
  type CloudChange,
  EnrolledAgent,
  type Enrollment,
  EnrollmentToken,
  type NewCloud,
  StoredOffer,
} from '../wire/cloud-agents.ts'
import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import type { SealedConsole } from '../wire/consoles.ts'
import type { AccessChange } from '../wire/machine-access.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Clouds of an account, and the agents that serve them. */
export interface CloudsApi {
  list(options?: PageOptions & { readonly name?: string }): Promise<Page<Cloud>>
  get(cloudId: string, options?: CallOptions): Promise<Cloud>
  /** @throws {ApiError} cloud-name-taken */
  create(cloud: NewCloud, options?: CallOptions): Promise<EnrollmentToken>
  /** A new right to enroll an agent; the one that was there is no longer believed. */
  renewToken(cloudId: string, options?: CallOptions): Promise<EnrollmentToken>
  change(cloudId: string, change: CloudChange, options?: CallOptions): Promise<Cloud>
  /** @throws {ApiError} cloud-in-use - a cluster still has machines there */
  remove(cloudId: string, options?: CallOptions): Promise<void>
  /** @throws {ApiError} no-offer - its agent has not told yet */
  offer(cloudId: string, options?: CallOptions): Promise<StoredOffer>
  /**
   * Who may use the cloud by the list that its owner has signed; for the owner.
   *
   * @param name - also finds whom it stands for
   * @throws {ApiError} unknown-person
   */
  access(cloudId: string, name?: string, options?: CallOptions): Promise<StoredCloudAccess>
  /** Gives the agent of the cloud another list. @throws {ApiError} keyring-changed, wrong-statement */
  setAccess(cloudId: string, change: AccessChange, options?: CallOptions): Promise<void>
  /** Becomes its owner, as the present one has offered and signed. @throws {ApiError} wrong-statement, cloud-in-use, cloud-name-taken */
  takeOver(cloudId: string, acceptance: NewCloudOwner, options?: CallOptions): Promise<void>
  /** Says no to that; what the account may use stays. @throws {ApiError} right-missing - it is not offered */
  declineOffer(cloudId: string, options?: CallOptions): Promise<void>
  /** Gives back a cloud that somebody shares with the account. @throws {ApiError} cloud-in-use - its clusters have machines there */
  giveBack(cloudId: string, options?: CallOptions): Promise<void>
  /** With an enrollment token. @throws {ApiError} not-signed-in - the token was used, replaced or has expired */
  enroll(keys: Enrollment, options?: CallOptions): Promise<EnrolledAgent>
  /** With the token of an agent. */
  exchange(exchange: AgentExchange, options?: CallOptions): Promise<AgentExchangeAnswer>
  /** The same, for a question that an exchange has brought. @throws {ApiError} not-found - nobody waits for it any more */
  answerQuestion(questionId: string, answer: SealedConsole, options?: CallOptions): Promise<void>
}

const PATH = `${API_BASE}/clouds`
const CloudPage = pageOf(Cloud)

/** `CloudsApi` over a requester. */
export function createCloudsApi({ send, run }: Requester): CloudsApi {
  const pathOf = (cloudId: string, rest = '') => `${PATH}/${encodeURIComponent(cloudId)}${rest}`
  return {
    async list({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: PATH, query, answer: CloudPage })).value
    },
    async get(cloudId, options) {
      return (await send({ ...options, method: 'GET', path: pathOf(cloudId), answer: Cloud })).value
    },
    async create(body, options) {
      const call = {
        ...options,
        method: 'POST',
        path: PATH,
        body,
        answer: EnrollmentToken,
        isIdempotent: true,
      } as const
      return (await send(call)).value
    },
    async renewToken(cloudId, options) {
      const path = pathOf(cloudId, '/token')
      return (await send({ ...options, method: 'POST', path, answer: EnrollmentToken })).value
    },
    async change(cloudId, body, options) {
      return (await send({ ...options, method: 'PATCH', path: pathOf(cloudId), body, answer: Cloud })).value
    },
    async remove(cloudId, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(cloudId) })
    },
    async offer(cloudId, options) {
      return (await send({ ...options, method: 'GET', path: pathOf(cloudId, '/offer'), answer: StoredOffer })).value
    },
    async access(cloudId, name, options) {
      const query = { with: name }
      const path = pathOf(cloudId, '/access')
      return (await send({ ...options, method: 'GET', path, query, answer: StoredCloudAccess })).value
    },
    async setAccess(cloudId, body, options) {
      await run({ ...options, method: 'PUT', path: pathOf(cloudId, '/access'), body })
    },
    async takeOver(cloudId, body, options) {
      await run({ ...options, method: 'POST', path: pathOf(cloudId, '/owner'), body })
    },
    async declineOffer(cloudId, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(cloudId, '/owner') })
    },
    async giveBack(cloudId, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(cloudId, '/share') })
    },
    async enroll(body, options) {
      return (await send({ ...options, method: 'POST', path: `${PATH}/enroll`, body, answer: EnrolledAgent })).value
    },
    async exchange(body, options) {
      const path = `${PATH}/self/exchange`
      return (await send({ ...options, method: 'POST', path, body, answer: AgentExchangeAnswer, extraMs: body.waitMs }))
        .value
    },
    async answerQuestion(questionId, body, options) {
      await run({ ...options, method: 'POST', path: `${PATH}/self/questions/${encodeURIComponent(questionId)}`, body })
    },
  }
}
