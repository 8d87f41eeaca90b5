import { API_BASE } from '@muster/protocol/wire/common.ts'
import { type QueryClient, useQueryClient } from '@tanstack/react-query'
import { createContext, useEffect, useState } from 'react'
import { AFFECTED_BY_EVENT, type QuerySubject } from './affected-queries.ts'

/** `opening`: initial connection. `live`: receiving events. `lost`: disconnected and reconnecting. */
export type ConnectionState = 'opening' | 'live' | 'lost'

/** The state of the event stream, for components that must not present outdated data as current. */
export const ConnectionContext = createContext<ConnectionState>('opening')

/** Delay before reopening a stream that the server rejected. Browsers only retry dropped connections on their own. */
const REOPEN_AFTER_MS = 5_000
/** Time that a stream may be disconnected before it is reported as lost. */
const GRACE_MS = 2_500
const ALL_SUBJECTS: readonly QuerySubject[] = [
  'session',
  'sessions',
  'contexts',
  'machines',
  'clusters',
  'clouds',
  'groups',
  'tokens',
]

/** Invalidates queries in response to the coordinator's event stream, and returns the stream's state. */
export function useLiveUpdates(): ConnectionState {
  const client = useQueryClient()
  const [state, setState] = useState<ConnectionState>('opening')
  useEffect(() => openStream(client, setState), [client])
  return state
}

function openStream(client: QueryClient, report: (state: ConnectionState) => void): () => void {
  let source: EventSource | undefined
  let isClosed = false
  let reopenTimer: number | undefined
  let lostTimer: number | undefined

  const refresh = (subjects: readonly QuerySubject[]) => {
    for (const subject of subjects) void client.invalidateQueries({ queryKey: [subject] })
  }

  const connect = () => {
    if (isClosed) return
    const stream = new EventSource(`${API_BASE}/events`)
    source = stream
    stream.onopen = () => {
      window.clearTimeout(lostTimer)
      lostTimer = undefined
      report('live')
      // Events were missed between the last fetch and the stream opening.
      refresh(ALL_SUBJECTS)
    }
    stream.onerror = () => {
      lostTimer ??= window.setTimeout(() => report('lost'), GRACE_MS)
      if (stream.readyState === EventSource.CLOSED) reopenTimer = window.setTimeout(connect, REOPEN_AFTER_MS)
    }
    for (const [type, subjects] of Object.entries(AFFECTED_BY_EVENT)) {
      stream.addEventListener(type, () => refresh(subjects))
    }
    stream.addEventListener('resync', () => refresh(ALL_SUBJECTS))
  }

  connect()
  return () => {
    isClosed = true
    source?.close()
    window.clearTimeout(reopenTimer)
    window.clearTimeout(lostTimer)
  }
}
