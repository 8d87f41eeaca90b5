import { Button, Stack, Text } from '@mantine/core'
import { explainError } from '../../api/explain-error.ts'
import { PlainFrame } from './plain-frame.tsx'

/** Fallback for a page that failed to load or render. */
export function CrashPage({ error }: { readonly error: unknown }) {
  const { detail, hint } = explainError(error)
  return (
    <PlainFrame title="Something went wrong" lead="Your saved work is safe.">
      <Stack align="flex-start">
        <Text className="breakable">{detail}</Text>
        {hint !== undefined && <Text>{hint}</Text>}
        <Button onClick={() => window.location.reload()}>Reload page</Button>
      </Stack>
    </PlainFrame>
  )
}
