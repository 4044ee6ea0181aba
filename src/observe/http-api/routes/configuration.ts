/** `/config…` reports the active policies, the version of the settings, and any errors in them. */
import type {
  ConfigurationStatus,
  ConfigurationValidation,
  PolicyStatus,
} from '../../../core/wire/index.ts'
import type { MonitorContext } from '../context.ts'
import type { MonitorRoute } from '../route.ts'
import type { ConfigurationView } from '../views.ts'
import { answer, get } from './answer.ts'

export function configurationRoutes(context: MonitorContext): MonitorRoute[] {
  return [
    get('/config', 'Policies, version and faults of the current settings', () =>
      answer(context, { configuration: configurationStatus(context) }),
    ),
    get('/config/policies', 'Number of policies, and of those that apply', () =>
      answer(context, { policies: policyStatus(context) }),
    ),
    get('/config/validation', 'Faults of the current settings', () =>
      answer(context, { validation: configurationValidation(context) }),
    ),
  ]
}

function configurationStatus({ views }: MonitorContext): ConfigurationStatus {
  const view = views.configuration()
  return {
    federation_mode: views.identity().federation_mode,
    policies: {
      total: view.policies_total,
      active: view.policies_active,
      compliance_percent: compliancePercent(view),
    },
    version_info: {
      configuration_version: view.version,
      last_update: view.last_update,
      pending_changes: view.pending_changes,
    },
    validation: { errors: view.errors },
  }
}

function policyStatus({ views }: MonitorContext): PolicyStatus {
  const view = views.configuration()
  return {
    federation_mode: views.identity().federation_mode,
    total_policies: view.policies_total,
    active_policies: view.policies_active,
    compliance_percent: compliancePercent(view),
  }
}

function configurationValidation({ views }: MonitorContext): ConfigurationValidation {
  const { errors, version, warnings } = views.configuration()
  return { is_valid: errors.length === 0, errors, warnings, configuration_version: version }
}

/** Returns the percentage of policies that are active, or 100 if there are no policies. */
function compliancePercent({
  policies_active: active,
  policies_total: total,
}: ConfigurationView): number {
  return total === 0 ? 100 : (100 * active) / total
}
