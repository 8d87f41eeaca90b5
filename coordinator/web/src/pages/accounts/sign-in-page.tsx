import { Alert, Anchor, Code, Text } from '@mantine/core'
import { splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import { useQuery } from '@tanstack/react-query'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { CredentialsForm } from '../../accounts/credentials-form.tsx'
import { nextPage } from '../../accounts/next-page.ts'
import { ProviderButtons } from '../../accounts/provider-buttons.tsx'
import { useSignIn } from '../../api/account-mutations.ts'
import { metaQuery } from '../../api/queries.ts'
import { PlainFrame } from '../../shell/frame/plain-frame.tsx'

const INVITATION = '/groups/join'
const INVITED = 'You have been invited to a group. Sign in to join it, or create an account.'

/** `/signin` */
export function SignInPage() {
  const { next } = useSearch({ from: '/signin' })
  const navigate = useNavigate()
  const signIn = useSignIn()
  const { data: meta } = useQuery(metaQuery)
  const isOnGateway = splitPinnedUrl(meta?.url ?? '') !== undefined
  return (
    <PlainFrame
      title="Sign in"
      lead={next?.startsWith(INVITATION) ? INVITED : 'Configure and manage your machines and clusters.'}
    >
      {isOnGateway && (
        <Alert variant="light" mb="md">
          If this is your gateway, you need no password. Restart <Code>muster open</Code> to sign in.
        </Alert>
      )}
      <ProviderButtons next={nextPage(next)} />
      <CredentialsForm
        action="Sign in"
        isNew={false}
        isPending={signIn.isPending}
        error={signIn.error}
        onSubmit={(credentials) =>
          signIn.mutate(credentials, { onSuccess: () => void navigate({ href: nextPage(next), replace: true }) })
        }
      />
      <Text size="sm" mt="lg" ta="center">
        <Anchor
          renderRoot={(props) => <Link to="/signin/code" search={next === undefined ? {} : { next }} {...props} />}
        >
          Sign in with another device
        </Anchor>
      </Text>
      <Text size="sm" mt="xs" ta="center">
        New here?{' '}
        <Anchor renderRoot={(props) => <Link to="/signup" search={next === undefined ? {} : { next }} {...props} />}>
          Create an account
        </Anchor>
      </Text>
      {meta?.isMarketPublic && (
        <Text size="sm" mt="xs" ta="center">
          <Anchor renderRoot={(props) => <Link to="/market" {...props} />}>Browse the market</Anchor>
        </Text>
      )}
    </PlainFrame>
  )
}
