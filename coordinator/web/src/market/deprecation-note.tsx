import { Alert, Anchor, Text } from '@mantine/core'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Deprecation } from '@muster/protocol/wire/contexts/entry-notices.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'
import type { ReactNode } from 'react'

interface DeprecationNoteProps {
  readonly deprecation: Deprecation | undefined
  /** Additional notices. */
  readonly children?: ReactNode
}

/** Shows that a context or cluster is deprecated, with the reason and the replacement. */
export function DeprecationNote({ deprecation, children }: DeprecationNoteProps) {
  if (deprecation === undefined) return null
  const { reason, successor } = deprecation
  return (
    <Alert color="yellow" variant="light" icon={<IconAlertTriangle />} title="Deprecated">
      <Text size="sm" className="breakable">
        {reason}
      </Text>
      {successor !== undefined && (
        <Text size="sm">
          Use{' '}
          <Anchor inherit renderRoot={(props) => <Link to="/market/$id" params={{ id: successor.id }} {...props} />}>
            {referenceOf(successor)}
          </Anchor>{' '}
          instead.
        </Text>
      )}
      {children}
    </Alert>
  )
}
