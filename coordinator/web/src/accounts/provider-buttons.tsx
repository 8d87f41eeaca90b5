import { Button, Divider, Stack } from '@mantine/core'
import { IconLogin2 } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { useRedirectToProvider } from '../api/provider-mutations.ts'
import { metaQuery } from '../api/queries.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** Shows one sign-in button per identity provider above the password form. Renders nothing if none is configured. */
export function ProviderButtons({ next }: { readonly next: string }) {
  const { data: meta } = useQuery(metaQuery)
  const leave = useRedirectToProvider()
  const providers = meta?.providers ?? []
  if (providers.length === 0) return null
  return (
    <Stack mb="md">
      {leave.error !== null && <ProblemAlert error={leave.error} />}
      {providers.map(({ name, title }) => (
        <Button
          key={name}
          variant="default"
          fullWidth
          leftSection={<IconLogin2 size={18} />}
          // Keep the spinner until the provider's page has loaded.
          loading={(leave.isPending || leave.isSuccess) && leave.variables.provider === name}
          onClick={() => leave.mutate({ provider: name, purpose: 'sign-in', next })}
        >
          Sign in with {title}
        </Button>
      ))}
      <Divider label="or use a password" />
    </Stack>
  )
}
