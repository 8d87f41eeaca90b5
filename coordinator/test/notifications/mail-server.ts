import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { createSelfSignedCertificate } from '@muster/runtime/http/certificate.ts'
import { SMTPServer } from 'smtp-server'
import type { SmtpConfig } from '../../src/notifications/config.ts'

/** A mail as the server received it. */
export interface ReceivedMail {
  readonly to: readonly string[]
  readonly subject: string
  /** The decoded body. */
  readonly text: string
  readonly raw: string
}

/** A real SMTP server on a free loopback port. */
export interface MailServer extends AsyncDisposable {
  readonly smtp: SmtpConfig
  /** The same, as lines for the coordinator's configuration file. */
  readonly settings: string
  readonly mails: readonly ReceivedMail[]
  /** The confirmation code in the latest mail. */
  code(): string
}

/** Starts a mail server that, by default, accepts everything. */
export async function startMailServer(options: ConstructorParameters<typeof SMTPServer>[0] = {}): Promise<MailServer> {
  const mails: ReceivedMail[] = []
  const { key, cert } = createSelfSignedCertificate('mail')
  const server = new SMTPServer({
    key: key.reveal(),
    cert,
    authOptional: true,
    disableReverseLookup: true,
    closeTimeout: 1,
    onData(stream, { envelope }, accept) {
      text(stream).then((raw) => {
        mails.push({ to: envelope.rcptTo.map(({ address }) => address), raw, ...parseMail(raw) })
        accept()
      }, accept)
    },
    ...options,
  })
  // Tests kill their clients.
  server.on('error', () => undefined)
  server.listen(0, '127.0.0.1')
  await once(server.server, 'listening')
  const { port } = server.server.address() as AddressInfo
  return {
    smtp: { host: '127.0.0.1', port, security: 'none', from: 'muster@example.org', login: undefined },
    settings: `smtp-host = 127.0.0.1\nsmtp-port = ${port}\nsmtp-security = none\nsmtp-from = muster@example.org\n`,
    mails,
    code: () => mails.at(-1)?.text.match(/code is (\d+)/)?.[1] ?? '',
    [Symbol.asyncDispose]: () => new Promise<void>((resolve) => server.close(() => resolve())),
  }
}

function parseMail(raw: string): Pick<ReceivedMail, 'subject' | 'text'> {
  const [head = '', ...paragraphs] = raw.replaceAll('\r\n', '\n').split('\n\n')
  const body = paragraphs.join('\n\n')
  const unquote = () => decodeURIComponent(body.replaceAll('=\n', '').replaceAll('%', '%25').replaceAll('=', '%'))
  return {
    subject: head.replaceAll('\n ', ' ').match(/^Subject: (.*)/m)?.[1] ?? '',
    text: head.includes('quoted-printable') ? unquote() : body,
  }
}
