import { useEffect, useState } from 'react'
import { useNow } from './use-now.ts'

/**
 * Returns the seconds remaining in a countdown, which restarts whenever `cause` changes.
 *
 * @param seconds - length of the countdown
 */
export function useCountdown(seconds: number, cause: unknown): number {
  const now = useNow(500)
  const [pause, setPause] = useState({ cause, until: 0 })
  useEffect(() => {
    setPause({ cause, until: seconds > 0 ? Date.now() + seconds * 1000 : 0 })
  }, [seconds, cause])
  return Math.max(0, Math.ceil((pause.until - now) / 1000))
}
