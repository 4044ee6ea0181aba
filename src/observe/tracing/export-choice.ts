/**
 * Decides whether and where a node exports spans, from its settings and from the standard variables
 * (https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables/). As that
 * specification asks, an empty variable counts as unset, and an invalid one is ignored with a
 * warning.
 */
import type { Settings } from '../../core/settings/index.ts'

export interface ExportChoice {
  /** Undefined if the node exports nothing itself. */
  readonly endpoint: string | undefined
  /** Whether the endpoint is the full URL for traces, to which no path is added. */
  readonly isExact: boolean
  readonly sampleRatio: number
  /** Sentences for the log, about variables that override a setting or are ignored. */
  readonly warnings: readonly string[]
}

type Environment = Readonly<Record<string, string | undefined>>
type TracingSettings = Pick<Settings, 'otlpEndpoint' | 'otlpFromEnvironment' | 'tracingSampleRatio'>

const TRACES_ENDPOINT = 'OTEL_EXPORTER_OTLP_TRACES_ENDPOINT'
const ENDPOINTS = [TRACES_ENDPOINT, 'OTEL_EXPORTER_OTLP_ENDPOINT']
const PROTOCOLS = ['OTEL_EXPORTER_OTLP_TRACES_PROTOCOL', 'OTEL_EXPORTER_OTLP_PROTOCOL']
const OFF = [
  ['OTEL_SDK_DISABLED', 'true'],
  ['OTEL_TRACES_EXPORTER', 'none'],
  ['OTEL_TRACES_SAMPLER', 'always_off'],
] as const

export function chooseExport(settings: TracingSettings, environment: Environment): ExportChoice {
  const read = (name: string): string => environment[name]?.trim() ?? ''
  const word = (name: string): string => read(name).toLowerCase()
  const none = (...warnings: string[]): ExportChoice => ({
    endpoint: undefined,
    isExact: false,
    sampleRatio: 0,
    warnings,
  })
  const { otlpEndpoint, otlpFromEnvironment, tracingSampleRatio } = settings
  const off = OFF.find(([name, value]) => word(name) === value)
  if (off !== undefined && otlpEndpoint === null) return none()
  if (off !== undefined)
    return none(`No spans are sent to otlp_endpoint, because ${off.join(' is ')}.`)

  const sampling =
    tracingSampleRatio === 1
      ? samplingOf(word('OTEL_TRACES_SAMPLER'), read('OTEL_TRACES_SAMPLER_ARG'))
      : { sampleRatio: tracingSampleRatio, warnings: [] }
  if (otlpEndpoint !== null) return { endpoint: otlpEndpoint, isExact: false, ...sampling }

  const variable = ENDPOINTS.find((name) => read(name) !== '')
  if (variable === undefined || !otlpFromEnvironment) return none()
  const url = URL.parse(read(variable))
  if (url === null || !/^https?:$/.test(url.protocol) || url.password !== '')
    return none(`${variable} is ignored: it must be an http or https URL without a password.`)
  if (PROTOCOLS.map(word).find((protocol) => protocol !== '') === 'grpc')
    return none(`${variable} is ignored: it names a gRPC collector, and the node sends HTTP.`)
  return { endpoint: url.href, isExact: variable === TRACES_ENDPOINT, ...sampling }
}

/** A node always follows the decision of a trace's parent, so every sampler is parent-based. */
function samplingOf(
  sampler: string,
  argument: string,
): Pick<ExportChoice, 'sampleRatio' | 'warnings'> {
  const ignored = (warning: string) => ({ sampleRatio: 1, warnings: [warning] })
  switch (sampler.replace(/^parentbased_/, '')) {
    case '':
    case 'always_on':
      return { sampleRatio: 1, warnings: [] }
    case 'always_off':
      return { sampleRatio: 0, warnings: [] }
    case 'traceidratio': {
      const sampleRatio = argument === '' ? 1 : Number(argument)
      return sampleRatio >= 0 && sampleRatio <= 1
        ? { sampleRatio, warnings: [] }
        : ignored('OTEL_TRACES_SAMPLER_ARG is ignored: it must be a number from 0 to 1.')
    }
    default:
      return ignored('OTEL_TRACES_SAMPLER is ignored: use always_on, always_off or traceidratio.')
  }
}
