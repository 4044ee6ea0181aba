import { MpregError } from '../wire/index.ts'

/** The node refused a subscription from its own application. The message gives the reason. */
export class SubscriptionError extends MpregError {
  override readonly name = 'SubscriptionError'
  readonly code = 'subscription_refused'
}
