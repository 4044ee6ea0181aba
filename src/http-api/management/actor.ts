/** Whoever asks, as the rest of the API sees them. */
import type { Visitor } from '../../transport/index.ts'
import type { ManagementRole } from '../../wire/index.ts'
import type { FoundHolder } from '../holders.ts'

export interface Actor {
  /** For people. */
  readonly name: string
  readonly role: ManagementRole
  readonly permissions: readonly string[]
  /** To be sent with whatever changes something; null where no cookie says who asks. */
  readonly csrfToken: string | null
  /** All who share it share a rate. */
  readonly key: string
  /** False once the token is not accepted any more. Absent: there is none. */
  readonly isValid?: (() => boolean) | undefined
}

/** What of a request says who asks. */
export interface Credentials extends Visitor {
  readonly host: string | undefined
  readonly origin: string | undefined
  readonly authorization: string | undefined
  readonly cookie: string | undefined
  readonly csrfToken: string | undefined
  /** `X-API-Key` */
  readonly apiKey: string | undefined
  /** Whose token or key is shown, if it has a name. */
  readonly holder: FoundHolder
  readonly isChange: boolean
  /** It changes nothing this time. */
  readonly isDryRun?: boolean
}
