import { Box, Button, Divider, Group, Text } from '@mantine/core'
import { Link, Outlet, useLocation } from '@tanstack/react-router'
import { ColorSchemeButton } from './color-scheme-button.tsx'
import { Logo } from './logo.tsx'

/** Layout of a public market for visitors who have not signed in. */
export function VisitorFrame() {
  return (
    <>
      <Group component="header" h={56} px="md" justify="space-between" wrap="nowrap">
        <Link to="/market" className="row-link">
          <Group gap={8} wrap="nowrap">
            <Logo />
            <Text fw={700} size="lg">
              Muster market
            </Text>
          </Group>
        </Link>
        <Group gap="xs" wrap="nowrap">
          <ColorSchemeButton />
          <SignInButton label="Sign in" />
        </Group>
      </Group>
      <Divider />
      <Box component="main" p={{ base: 'md', md: 'xl' }}>
        <Outlet />
      </Box>
    </>
  )
}

/** Leads to the sign-in page, which then returns to the current page. */
export function SignInButton({ label }: { readonly label: string }) {
  const next = useLocation({ select: ({ href }) => href })
  return <Button renderRoot={(props) => <Link to="/signin" search={{ next }} {...props} />}>{label}</Button>
}
