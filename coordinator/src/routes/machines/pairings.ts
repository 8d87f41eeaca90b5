import {
  Claim,
  ClaimId,
  CompletedPairing,
  CompletePairing,
  IssuedPairing,
  Mailbox,
  MailboxQuery,
  NewClaim,
  NewMessage,
  NewPairing,
  PairingId,
  PostedMessage,
  RejectClaim,
} from '@muster/protocol/wire/machines/pairings.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { accountOf } from '../../http/auth/guard.ts'
import { closedSignal } from '../../http/closed-signal.ts'
import { needsAccount, needsAgent, needsMachine, noContent, problems, success } from '../../http/route-schemas.ts'
import { createClaims } from '../../pairing/claims.ts'
import { createMailboxes, type Party } from '../../pairing/mailbox.ts'
import { createPairings } from '../../pairing/pairings.ts'
import type { App, Parts } from '../../parts.ts'
import type { StoredPairing } from '../../store/machines/pairings.ts'

const SMALL_BODY = 16_384
/** Body limit for the largest message with its claim id. */
const MESSAGE_BODY = 2_001_000
const tags = ['pairings']
const ById = Type.Object({ id: PairingId })
const agent = ['not-signed-in', 'not-found'] as const
const person = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const

/** Pairing: PINs, claims, and the mailbox between agent and claimant. */
export function registerPairingRoutes(app: App, parts: Parts): void {
  const pairings = createPairings(parts)
  const claims = createClaims(parts)
  const mailboxes = createMailboxes(parts)
  const security = [...needsAgent.security, ...needsAccount('pairings:claim').security]

  app.post('/pairings', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.machineIfAny,
    schema: {
      tags,
      operationId: 'createPairing',
      summary: 'Request a PIN; for a paired machine, only its owner can claim it',
      security: [{}, ...needsMachine.security],
      body: NewPairing,
      response: {
        201: success(IssuedPairing, 'The first half of the PIN.'),
        ...problems('not-signed-in', 'too-large'),
      },
    },
    handler: async ({ body, ip, principal }, reply) => {
      const machine = principal?.kind === 'machine' ? principal.machine : undefined
      return reply.code(201).send(await pairings.issue(body, ip, machine))
    },
  })

  app.delete('/pairings/:id', {
    onRequest: parts.guards.agent,
    schema: {
      tags,
      operationId: 'cancelPairing',
      summary: 'Invalidate the PIN',
      ...needsAgent,
      params: ById,
      response: { 204: noContent, ...problems(...agent) },
    },
    handler: async (request, reply) => {
      await pairings.burn(pairingOf(request))
      return reply.code(204).send(null)
    },
  })

  app.post('/pairings/:id/reject-claim', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.agent,
    schema: {
      tags,
      operationId: 'rejectClaim',
      summary: 'Reject a claim',
      ...needsAgent,
      params: ById,
      body: RejectClaim,
      response: { 204: noContent, ...problems(...agent, 'claim-ended') },
    },
    handler: async (request, reply) => {
      await pairings.reject(pairingOf(request), request.body)
      return reply.code(204).send(null)
    },
  })

  app.post('/pairings/:id/complete', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.agent,
    schema: {
      tags,
      operationId: 'completePairing',
      summary: 'Accept a claim after key confirmation',
      ...needsAgent,
      params: ById,
      body: CompletePairing,
      response: {
        201: success(CompletedPairing, 'The claimant owns the machine.'),
        ...problems(...agent, 'claim-ended', 'too-many'),
      },
    },
    handler: async (request, reply) => {
      return reply.code(201).send(await pairings.complete(pairingOf(request), request.body.claimId))
    },
  })

  app.post('/pairings/claim', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('pairings:claim'),
    schema: {
      tags,
      operationId: 'claimPairing',
      summary: 'Claim a machine by the first half of its PIN',
      ...needsAccount('pairings:claim'),
      body: NewClaim,
      response: {
        201: success(Claim, 'The machine’s details, so that the user can recognize it.'),
        ...problems(...person, 'pin-unknown'),
      },
    },
    handler: async (request, reply) => {
      const claim = await claims.claim(request.body.locator, accountOf(request), request.ip)
      return reply.code(201).send(claim)
    },
  })

  app.delete('/pairings/:id/claim', {
    onRequest: parts.guards.account('pairings:claim'),
    schema: {
      tags,
      operationId: 'cancelClaim',
      summary: 'Cancel a claim',
      ...needsAccount('pairings:claim'),
      params: ById,
      querystring: Type.Object({ claim: Type.Optional(ClaimId) }),
      response: { 204: noContent, ...problems(...person) },
    },
    handler: async (request, reply) => {
      await claims.giveUp(request.params.id, request.query.claim, accountOf(request))
      return reply.code(204).send(null)
    },
  })

  app.post('/pairings/:id/messages', {
    bodyLimit: MESSAGE_BODY,
    onRequest: [parts.guards.mailboxParty, (request) => mailboxes.expect(partyOf(request))],
    schema: {
      tags,
      operationId: 'sendPairingMessage',
      summary: 'Post a message to the mailbox',
      security,
      params: ById,
      body: NewMessage,
      response: {
        201: success(PostedMessage, 'The message’s sequence number.'),
        ...problems(...person, 'claim-ended', 'mailbox-full', 'too-large'),
      },
    },
    handler: async (request, reply) => {
      const sequence = await mailboxes.post(partyOf(request), request.body.claimId, request.body.body)
      return reply.code(201).send({ sequence })
    },
  })

  app.get('/pairings/:id/messages', {
    onRequest: parts.guards.mailboxParty,
    schema: {
      tags,
      operationId: 'pollPairingMessages',
      summary: 'Long-poll the mailbox',
      security,
      params: ById,
      querystring: MailboxQuery,
      response: {
        200: success(Mailbox, 'The pairing’s state and new messages.'),
        ...problems(...person, 'too-many-streams'),
      },
    },
    handler: async (request, reply) => {
      const { after, waitMs, state, claim } = request.query
      const signal = AbortSignal.any([closedSignal(reply), parts.stopping])
      const reserve = (bytes: number) => parts.traffic.prepare(request, reply, bytes)
      return mailboxes.poll(partyOf(request), { after, waitMs, state, claimId: claim, reserve }, signal)
    },
  })
}

function pairingOf(request: FastifyRequest): StoredPairing {
  if (request.principal?.kind !== 'agent') throw new Error('the route has no agent guard')
  return request.principal.pairing
}

function partyOf(request: FastifyRequest<{ Params: { id: string } }>): Party {
  const address = request.ip
  if (request.principal?.kind === 'agent') return { kind: 'agent', pairingId: request.principal.pairing.id, address }
  return { kind: 'claimant', pairingId: request.params.id, address, by: accountOf(request) }
}
