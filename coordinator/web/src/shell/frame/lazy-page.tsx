import { Stack, Text } from '@mantine/core'
import { type ComponentType, createElement, type ReactNode, useEffect, useState } from 'react'
import { Loading } from '../loading.tsx'
import { CrashPage } from './crash-page.tsx'

/** A page that is loaded as a separate chunk. */
interface LazyPage {
  (): ReactNode
  /**
   * Loads the chunk. Never rejects, because the page retries on its own. The router calls this before rendering the
   * page.
   */
  preload(): Promise<void>
}

interface PageFile {
  fetched: ComponentType | undefined
  readonly fetch: () => Promise<ComponentType>
}

/** Delay between attempts to load a page. */
const RETRY_MS = 2_000
/** Minimum time between automatic reloads. It prevents a reload loop. */
const RELOAD_COOLDOWN_MS = 60_000
const RELOADED_AT_KEY = 'muster-reloaded-at'

/**
 * Creates a page that is loaded on demand. While the coordinator is unreachable, the app keeps running and retries. The
 * whole app reloads only if the coordinator is reachable but the chunk is missing, which means that a new version was
 * deployed.
 */
export function lazyPage(load: () => Promise<ComponentType>): LazyPage {
  const file: PageFile = {
    fetched: undefined,
    async fetch() {
      file.fetched ??= await load()
      return file.fetched
    },
  }
  const preload = async () => {
    await file.fetch().catch(() => undefined)
  }
  return Object.assign(() => createElement(FetchedPage, { file }), { preload })
}

function FetchedPage({ file }: { readonly file: PageFile }) {
  const [Content, setContent] = useState(() => file.fetched)
  const [error, setError] = useState<unknown>()
  useEffect(() => {
    let timer = 0
    let isLeft = false
    const show = async () => {
      try {
        const page = await file.fetch()
        setContent(() => page)
      } catch (cause) {
        const isThere = await isCoordinatorReachable()
        if (isLeft) return
        if (!isThere) timer = window.setTimeout(() => void show(), RETRY_MS)
        else if (mayReload()) window.location.reload()
        else setError(cause)
      }
    }
    void show()
    return () => {
      isLeft = true
      window.clearTimeout(timer)
    }
  }, [file])
  if (error !== undefined) return <CrashPage error={error} />
  return Content === undefined ? <PagePending /> : <Content />
}

/** Whether the coordinator is currently reachable. */
async function isCoordinatorReachable(): Promise<boolean> {
  try {
    return (await fetch('/livez', { cache: 'no-store' })).ok
  } catch {
    return false
  }
}

/** Whether enough time has passed since the last automatic reload. If so, records this one. */
function mayReload(): boolean {
  const last = Number(sessionStorage.getItem(RELOADED_AT_KEY))
  if (Date.now() - last < RELOAD_COOLDOWN_MS) return false
  sessionStorage.setItem(RELOADED_AT_KEY, String(Date.now()))
  return true
}

/** Delay before the user is told that a page is slow to load. */
const GRACE_MS = 1_500

/** Placeholder for a page that is still loading, with a message if it takes long. */
function PagePending() {
  const [isLate, setLate] = useState(false)
  useEffect(() => {
    const timer = window.setTimeout(() => setLate(true), GRACE_MS)
    return () => window.clearTimeout(timer)
  }, [])
  return (
    <Stack>
      {isLate && (
        <Text role="status">This page is still loading. It will appear as soon as the coordinator is reachable.</Text>
      )}
      <Loading />
    </Stack>
  )
}
