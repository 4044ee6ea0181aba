/** Errors for rejected acknowledgements. */
import { MpregError } from '../../wire/index.ts'

/** Maximum number of alert ids listed in an error message. */
const NAMED_MAX = 20

/** The request did not specify an alert id. */
export class AlertIdRequiredError extends MpregError {
  override readonly name = 'AlertIdRequiredError'
  readonly code = 'alert_id_required'

  constructor() {
    super('An alert_id is required: the alert_id of one of the active alerts')
  }
}

/** No active alert has this id: the alert never fired or is already resolved. */
export class AlertNotFoundError extends MpregError {
  override readonly name = 'AlertNotFoundError'
  readonly code = 'alert_not_found'
  readonly alertId: string
  /** The ids of the alerts that are active. */
  readonly activeIds: readonly string[]

  constructor(alertId: string, activeIds: readonly string[]) {
    const more = activeIds.length > NAMED_MAX ? ` and ${activeIds.length - NAMED_MAX} more` : ''
    const active =
      activeIds.length === 0
        ? 'no alert is'
        : `active are ${activeIds.slice(0, NAMED_MAX).join(', ')}${more}`
    super(`Alert ${JSON.stringify(alertId)} is not active; ${active}`)
    this.alertId = alertId
    this.activeIds = activeIds
  }
}
