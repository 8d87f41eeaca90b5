import { Alert, Button, Code, CopyButton, Group, Stack, Text } from '@mantine/core'
import { IconKey } from '@tabler/icons-react'
import { useQueryClient } from '@tanstack/react-query'
import { linkOf } from '../orders/linked-client.ts'
import type { Owner } from '../orders/owner-query.ts'

/** Shows an unauthorized browser the link that authorizes it. */
export function OwnLink({ owner }: { readonly owner: Owner }) {
  const queries = useQueryClient()
  const link = linkOf(owner.client.link())
  return (
    <Alert color="blue" variant="light" icon={<IconKey />} title="This browser is not linked yet">
      <Stack gap="xs">
        <Text size="sm">
          Open this link in a browser that is already linked, or run <Code>muster device link LINK</Code> in a linked
          CLI. The link contains no secrets, but do not share it.
        </Text>
        <Code block className="breakable" style={{ whiteSpace: 'pre-wrap' }} aria-label="Link" tabIndex={0}>
          {link}
        </Code>
        <Group gap="xs">
          <CopyButton value={link}>
            {({ copied, copy }) => (
              <Button size="xs" onClick={copy}>
                {copied ? 'Copied' : 'Copy link'}
              </Button>
            )}
          </CopyButton>
          <Button size="xs" variant="default" onClick={() => void queries.invalidateQueries({ queryKey: ['keyring'] })}>
            Check again
          </Button>
        </Group>
      </Stack>
    </Alert>
  )
}
