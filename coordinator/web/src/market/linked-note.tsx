import { Alert, Text } from '@mantine/core'
import type { MarketEntry } from '@muster/protocol/wire/market.ts'
import { IconLink } from '@tabler/icons-react'
import { linkedValues } from './linked-values.ts'

/** Says which values the link has brought that led here; nothing without any. */
export function LinkedNote({ entry, text }: { readonly entry: MarketEntry; readonly text: string }) {
  const values = Object.entries(linkedValues(entry, text))
  if (values.length === 0) return null
  return (
    <Alert color="blue" variant="light" icon={<IconLink />} title="Your link prefills some parameters">
      <Text size="sm" className="breakable">
        {values.map(([name, value]) => `${name}: ${value}`).join(' · ')}
      </Text>
      <Text size="sm">You can review and change them before the context is applied.</Text>
    </Alert>
  )
}
