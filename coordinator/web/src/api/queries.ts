import { readableContexts } from '@muster/contexts/context/readable-contexts.ts'
import { contextNotices } from '@muster/contexts/market/context-notices.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { browserName } from '@muster/protocol/format/browser-name.ts'
import type { Session } from '@muster/protocol/wire/accounts.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { includesRight } from '@muster/protocol/wire/sharing.ts'
import { queryOptions } from '@tanstack/react-query'
import { api } from './api.ts'
import { markSignedIn, maybeSignedIn } from './session-mark.ts'

/** Who is signed in; null when nobody is. */
export const sessionQuery = queryOptions({
  queryKey: ['session'],
  queryFn: async ({ signal }): Promise<Session | null> => {
    if (!maybeSignedIn()) return null
    try {
      return await api.accounts.session({ signal })
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 401)) throw error
      markSignedIn(false)
      return null
    }
  },
  staleTime: 60_000,
  // She may have signed in or out in another tab.
  refetchOnWindowFocus: 'always',
})

/** All contexts of the account, newest change first. */
export const contextsQuery = queryOptions({
  queryKey: ['contexts', 'list'],
  queryFn: async ({ signal }) => {
    const items = await allItems((page) => api.contexts.list(page), { signal })
    return items.toSorted((a, b) => b.updatedAt.localeCompare(a.updatedAt))
  },
})

/** Contexts that others share with the account, newest change first. */
export const sharedContextsQuery = queryOptions({
  queryKey: ['contexts', 'shared'],
  queryFn: async ({ signal }) => {
    const items = await allItems((page) => api.contexts.list({ ...page, isShared: true }), { signal })
    return items.toSorted((a, b) => b.updatedAt.localeCompare(a.updatedAt))
  },
})

/**
 * Contexts that may be applied: those of the account, then those that others let it use, then those of the market that its machines
 * have.
 */
export const usableContextsQuery = queryOptions({
  queryKey: ['contexts', 'usable'],
  queryFn: async ({ client, signal }) => {
    const own = await allItems((page) => api.contexts.list(page), { signal })
    const shared = await allItems((page) => api.contexts.list({ ...page, isShared: true }), { signal })
    const usable = [...own, ...shared.filter(({ right }) => includesRight(right, 'use'))]
    const machines = await client.ensureQueryData(machinesQuery)
    const known = new Set(usable.map(({ id }) => id))
    const others = machines.flatMap(({ status }) => status.context?.id ?? []).filter((id) => !known.has(id))
    return [...usable, ...(await readableContexts(api, others, { signal }))]
  },
})

/** One context with its validator. */
export function contextQuery(id: string) {
  return queryOptions({
    queryKey: ['contexts', 'one', id],
    queryFn: ({ signal }) => api.contexts.get(id, { signal }),
  })
}

/** Where a context was copied from; null when it is no copy. */
export function originQuery(id: string) {
  return queryOptions({
    queryKey: ['contexts', 'origin', id],
    queryFn: async ({ signal }) => (await api.contexts.origin(id, { signal })) ?? null,
  })
}

/** All versions of a context, newest first, without their texts. */
export function versionsQuery(id: string) {
  return queryOptions({
    queryKey: ['contexts', 'versions', id],
    queryFn: async ({ signal }) => {
      const items = await allItems((page) => api.contexts.listVersions(id, page), { signal })
      return items.toSorted((a, b) => b.version - a.version)
    },
  })
}

/** One version with its text, which never changes: the key begins apart, so that events do not fetch it again. */
export function versionQuery(id: string, version: number) {
  return queryOptions({
    queryKey: ['version-text', id, version],
    queryFn: ({ signal }) => api.contexts.version(id, version, { signal }),
    staleTime: Number.POSITIVE_INFINITY,
  })
}

/** All machines of the account, paired last first. */
export const machinesQuery = queryOptions({
  queryKey: ['machines', 'list'],
  queryFn: async ({ signal }) => {
    const items = await allItems((page) => api.machines.list(page), { signal })
    // Paired last comes first: a row keeps its place while reports come in.
    return items.toSorted((a, b) => b.pairedAt.localeCompare(a.pairedAt))
  },
  // A machine that falls silent causes no event; ages are told from this.
  refetchInterval: 30_000,
})

/** Machines that others share with the account, paired last first. */
export const sharedMachinesQuery = queryOptions({
  queryKey: ['machines', 'shared'],
  queryFn: async ({ signal }) => {
    const items = await allItems((page) => api.machines.list({ ...page, isShared: true }), { signal })
    return items.toSorted((a, b) => b.pairedAt.localeCompare(a.pairedAt))
  },
  refetchInterval: 30_000,
})

/** One machine with its validator. */
export function machineQuery(id: string) {
  return queryOptions({
    queryKey: ['machines', 'one', id],
    queryFn: ({ signal }) => api.machines.get(id, { signal }),
    refetchInterval: 30_000,
  })
}

/** All clusters of the account, newest change first. */
export const clustersQuery = queryOptions({
  queryKey: ['clusters', 'list'],
  queryFn: async ({ signal }) => {
    const items = await allItems((page) => api.clusters.list(page), { signal })
    return items.toSorted((a, b) => b.updatedAt.localeCompare(a.updatedAt))
  },
})

/** Clusters whose definition others share with the account, newest change first. */
export const sharedClustersQuery = queryOptions({
  queryKey: ['clusters', 'shared'],
  queryFn: async ({ signal }) => {
    const items = await allItems((page) => api.clusters.list({ ...page, isShared: true }), { signal })
    return items.toSorted((a, b) => b.updatedAt.localeCompare(a.updatedAt))
  },
})

/** One cluster with the validator of its definition. */
export function clusterQuery(id: string) {
  return queryOptions({
    queryKey: ['clusters', 'one', id],
    queryFn: ({ signal }) => api.clusters.get(id, { signal }),
  })
}

/** Versions of a definition, newest first. */
export function clusterVersionsQuery(id: string) {
  return queryOptions({
    queryKey: ['clusters', 'versions', id],
    queryFn: ({ signal }) => allItems((page) => api.clusters.listVersions(id, page), { signal }),
  })
}

/** One of them, which never changes: the key begins apart, so that events do not fetch it again. */
export function clusterVersionQuery(id: string, version: number) {
  return queryOptions({
    queryKey: ['definition-version', id, version],
    queryFn: ({ signal }) => api.clusters.version(id, version, { signal }),
    staleTime: Number.POSITIVE_INFINITY,
  })
}

/** From which definition a cluster was copied; null when it is no copy. */
export function clusterOriginQuery(id: string) {
  return queryOptions({
    queryKey: ['clusters', 'origin', id],
    queryFn: async ({ signal }) => (await api.clusters.origin(id, { signal })) ?? null,
  })
}

/** What there is to say about the contexts that a definition names. */
export function contextNoticesQuery({ services }: Pick<ClusterDefinition, 'services'>) {
  return queryOptions({
    queryKey: ['market', 'notices', services.map(({ context = '' }) => context)],
    queryFn: ({ signal }) => contextNotices(api, { services }, { signal }),
  })
}

/** The mesh of a cluster as the coordinator sees it. Ages grow without events, so it is asked again and again. */
export function meshQuery(id: string) {
  return queryOptions({
    queryKey: ['clusters', 'mesh', id],
    queryFn: ({ signal }) => api.clusters.mesh(id, { signal }),
    refetchInterval: 5_000,
    staleTime: 2_500,
  })
}

/** API tokens of the account, newest first. */
export const tokensQuery = queryOptions({
  queryKey: ['tokens'],
  queryFn: async ({ signal }) => {
    const items = await allItems((page) => api.accounts.listTokens(page), { signal })
    return items.toSorted((a, b) => b.createdAt.localeCompare(a.createdAt))
  },
})

/** Browsers that are signed in, last sign-in first. */
export const sessionsQuery = queryOptions({
  queryKey: ['sessions'],
  queryFn: async ({ signal }) => {
    const items = await allItems((page) => api.accounts.listSessions(page), { signal })
    return items.toSorted((a, b) => b.createdAt.localeCompare(a.createdAt))
  },
})

/** The ways to sign in to the account. */
export const identitiesQuery = queryOptions({
  queryKey: ['identities'],
  queryFn: ({ signal }) => api.providers.identities({ signal }),
})

/** Who asks to be signed in with a device code. */
export function pendingDeviceQuery(userCode: string) {
  return queryOptions({
    queryKey: ['pending-device', userCode],
    queryFn: ({ signal }) => api.accounts.pendingDevice(userCode, { signal }),
    retry: false,
  })
}

/** A code by which this browser is signed in elsewhere; each visit of the page gets its own. */
export const signInCodeQuery = queryOptions({
  queryKey: ['sign-in-code'],
  queryFn: ({ signal }) => {
    return api.accounts.startDevice('browser', browserName(navigator.userAgent).slice(0, 100), { signal })
  },
  staleTime: Number.POSITIVE_INFINITY,
  gcTime: 0,
})

/** The agents that machines can install from here. */
export const releasesQuery = queryOptions({
  queryKey: ['releases'],
  queryFn: ({ signal }) => api.releases.list({ signal }),
  staleTime: 60_000,
})

/** What this coordinator says of itself. */
export const metaQuery = queryOptions({
  queryKey: ['meta'],
  queryFn: ({ signal }) => api.meta({ signal }),
  staleTime: Number.POSITIVE_INFINITY,
})
