import { Alert, Anchor, Text } from '@mantine/core'
import { IconAlertTriangle } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'
import type { AttentionItem } from './attention.ts'

const MAX_ITEMS = 10

/** Lists what needs attention, worst first. It is red if anything has stopped working, and absent if all is well. */
export function AttentionList({ items }: { readonly items: readonly AttentionItem[] }) {
  const sorted = items.toSorted((left, right) => Number(right.isCritical) - Number(left.isCritical))
  const [worst] = sorted
  if (worst === undefined) return null
  return (
    <Alert
      role="region"
      title="Needs attention"
      variant="light"
      color={worst.isCritical ? 'red' : 'yellow'}
      data-severity={worst.isCritical ? 'critical' : 'warning'}
      icon={<IconAlertTriangle />}
    >
      {sorted.slice(0, MAX_ITEMS).map(({ to, id, name, text }) => (
        <Text key={`${id} ${text}`} size="sm" py={2} className="breakable">
          <Anchor inherit c="inherit" fw={600} renderRoot={(props) => <Link to={to} params={{ id }} {...props} />}>
            {name}
          </Anchor>
          : {text}
        </Text>
      ))}
      {sorted.length > MAX_ITEMS && `And ${sorted.length - MAX_ITEMS} more.`}
    </Alert>
  )
}
