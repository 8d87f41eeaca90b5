import { Button, Text } from '@mantine/core'
import { Link } from '@tanstack/react-router'
import { PlainFrame } from './plain-frame.tsx'

/** The 404 page. */
export function NotFoundPage() {
  return (
    <PlainFrame title="Page not found" lead="This page doesn’t exist.">
      <Text mb="md">The link may be old or incomplete.</Text>
      <Button renderRoot={(props) => <Link to="/" {...props} />}>Go to dashboard</Button>
    </PlainFrame>
  )
}
