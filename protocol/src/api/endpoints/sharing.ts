import { Type } from 'typebox'
import { Audience, NewShare, ShareList } from '../../wire/accounts/sharing.ts'
import { ClusterId } from '../../wire/clusters/clusters.ts'
import { ContextId, VersionNumber } from '../../wire/contexts/contexts.ts'
import { MarketEntryDetails, Publication } from '../../wire/contexts/market.ts'
import type { Endpoints } from '../endpoint.ts'

/** A collection whose items can be shared and published. */
export type SharedCollection = 'contexts' | 'clusters'

const COLLECTIONS = {
  contexts: { noun: 'Context', params: Type.Object({ id: ContextId }) },
  clusters: { noun: 'Cluster', params: Type.Object({ id: ClusterId }) },
}

/** Sharing the items of a collection. */
export function shareEndpoints(collection: SharedCollection) {
  const { noun, params } = COLLECTIONS[collection]
  return {
    list: {
      id: `list${noun}Shares`,
      route: `GET /${collection}/:id/shares`,
      summary: 'List shares',
      auth: 'account',
      scopes: [`${collection}:read`],
      params,
      response: ShareList,
      returns: 'items',
    },
    set: {
      id: `share${noun}`,
      route: `PUT /${collection}/:id/shares`,
      summary: 'Share with a user or group, or change their right',
      auth: 'account',
      scopes: [`${collection}:write`],
      params,
      body: NewShare,
    },
    end: {
      id: `unshare${noun}`,
      route: `DELETE /${collection}/:id/shares`,
      summary: 'Remove a share, or leave something that is shared with you',
      auth: 'account',
      scopes: [`${collection}:write`],
      params,
      query: Type.Object({ with: Audience }),
    },
  } as const satisfies Endpoints
}

/** Publishing the items of a collection in the market. */
export function publicationEndpoints(collection: SharedCollection) {
  const { noun, params } = COLLECTIONS[collection]
  return {
    publish: {
      id: `publish${noun}`,
      route: `PUT /${collection}/:id/publication`,
      summary: 'Publish a version in the market, or update the listing',
      auth: 'account',
      scopes: [`${collection}:write`],
      params,
      body: Publication,
      response: MarketEntryDetails,
    },
    withdraw: {
      id: `withdraw${noun}`,
      route: `DELETE /${collection}/:id/publication`,
      summary: 'Withdraw a version from the market; existing users keep it',
      auth: 'account',
      scopes: [`${collection}:write`],
      params,
      query: Type.Object({ version: VersionNumber }),
    },
  } as const satisfies Endpoints
}
