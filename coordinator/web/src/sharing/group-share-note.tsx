import { Anchor, Text } from '@mantine/core'
import { isProvenGroup } from '@muster/protocol/wire/accounts/sharing.ts'
import { Link } from '@tanstack/react-router'

/**
 * Explains that access comes from a group, and how to leave it.
 *
 * @param through - the group's name
 */
export function GroupShareNote({ through }: { readonly through: string }) {
  return (
    <Text size="sm" c="dimmed" className="breakable">
      You have access as a member of {through}.{' '}
      {!isProvenGroup(through) && (
        <>
          To remove your access, leave the group under{' '}
          <Anchor size="sm" renderRoot={(props) => <Link to="/groups" {...props} />}>
            Groups
          </Anchor>
          .
        </>
      )}
    </Text>
  )
}
