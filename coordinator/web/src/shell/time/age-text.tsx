import { Text } from '@mantine/core'
import { describeAge } from './age.ts'
import { describeTime } from './format-time.ts'
import { useNow } from './use-now.ts'

/** Shows a self-updating relative time, with the exact time on hover. */
export function AgeText({ at }: { readonly at: string }) {
  const now = useNow(5_000)
  return (
    <Text component="time" dateTime={at} title={describeTime(at)} size="sm" className="nowrap" inherit>
      {describeAge(at, now)}
    </Text>
  )
}
