import { PAIRING_ENDPOINTS } from '@muster/protocol/api/endpoints/pairings.ts'
import type { FastifyRequest } from 'fastify'
import { accountOf } from '../../http/auth/guard.ts'
import { closedSignal } from '../../http/closed-signal.ts'
import { createRouter } from '../../http/router.ts'
import { createClaims } from '../../pairing/claims.ts'
import { createMailboxes, type Party } from '../../pairing/mailbox.ts'
import { createPairings } from '../../pairing/pairings.ts'
import type { App, Parts } from '../../parts.ts'
import type { StoredPairing } from '../../store/machines/pairings.ts'

const SMALL_BODY = 16_384
/** Body limit for the largest message with its claim id. */
const MESSAGE_BODY = 2_001_000

/** Pairing: PINs, claims, and the mailbox between agent and claimant. */
export function registerPairingRoutes(app: App, parts: Parts): void {
  const pairings = createPairings(parts)
  const claims = createClaims(parts)
  const mailboxes = createMailboxes(parts)

  const route = createRouter(app, parts, 'pairings')

  route(PAIRING_ENDPOINTS.issue, {
    bodyLimit: SMALL_BODY,
    response: 'The first half of the PIN.',
    errors: ['too-large'],
    handler: async ({ body, ip, principal }) => {
      const machine = principal?.kind === 'machine' ? principal.machine : undefined
      return await pairings.issue(body, ip, machine)
    },
  })

  route(PAIRING_ENDPOINTS.burn, {
    errors: ['not-found'],
    handler: async (request) => {
      await pairings.burn(pairingOf(request))
    },
  })

  route(PAIRING_ENDPOINTS.rejectClaim, {
    bodyLimit: SMALL_BODY,
    errors: ['not-found', 'claim-ended'],
    handler: async (request) => {
      await pairings.reject(pairingOf(request), request.body)
    },
  })

  route(PAIRING_ENDPOINTS.complete, {
    bodyLimit: SMALL_BODY,
    response: 'The claimant owns the machine.',
    errors: ['not-found', 'claim-ended', 'too-many'],
    handler: async (request) => {
      return await pairings.complete(pairingOf(request), request.body.claimId)
    },
  })

  route(PAIRING_ENDPOINTS.claim, {
    bodyLimit: SMALL_BODY,
    response: 'The machine’s details, so that the user can recognize it.',
    errors: ['not-found', 'pin-unknown'],
    handler: async (request) => {
      const claim = await claims.claim(request.body.locator, accountOf(request), request.ip)
      return claim
    },
  })

  route(PAIRING_ENDPOINTS.unclaim, {
    errors: ['not-found'],
    handler: async (request) => {
      await claims.giveUp(request.params.id, request.query.claim, accountOf(request))
    },
  })

  route(PAIRING_ENDPOINTS.post, {
    bodyLimit: MESSAGE_BODY,
    onRequest: (request) => mailboxes.expect(partyOf(request)),
    response: 'The message’s sequence number.',
    errors: ['not-found', 'claim-ended', 'mailbox-full', 'too-large'],
    handler: async (request) => {
      const sequence = await mailboxes.post(partyOf(request), request.body.claimId, request.body.body)
      return { sequence }
    },
  })

  route(PAIRING_ENDPOINTS.messages, {
    response: 'The pairing’s state and new messages.',
    errors: ['not-found', 'too-many-streams'],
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
