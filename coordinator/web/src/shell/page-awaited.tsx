import { Stack, Text } from '@mantine/core'
import { useEffect, useState } from 'react'
import { Loading } from './loading.tsx'

/** Time after which somebody wonders why nothing comes. */
const PATIENCE_MS = 1_500

/** Stands for a page that is still fetched, and says so when it takes long. */
export function PageAwaited() {
  const [isLate, setLate] = useState(false)
  useEffect(() => {
    const timer = window.setTimeout(() => setLate(true), PATIENCE_MS)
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
