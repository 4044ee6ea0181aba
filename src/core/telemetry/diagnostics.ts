/**
 * Diagnostic channels write log lines in a fixed format for tools to parse. Each channel has its
 * own switch.
 *
 * A channel is on if its environment variable is set, if it is among the log's debug scopes, or if
 * it was switched on at run time. Its lines reach the sink regardless of the log level, and their
 * own level does not indicate a problem. Callers check the switch first, so that a disabled channel
 * costs only that check:
 *
 *     if (diagnostics.enabled('peer_dial')) {
 *       diagnostics.line('peer_dial', `[DIAG_PEER_DIAL] node=${word(nodeId)} loop`)
 *     }
 */
import type { LogLevel } from '../base/index.ts'
import type { Log } from './log.ts'
import { type DiagnosticChannel, diagnosticChannels } from './scopes.ts'

/**
 * The kinds of diagnostic lines. `connection` follows the environment variable and run-time switch
 * of `peer_dial`, but not its debug scope: an operator who investigates peer dialling does not want
 * every attempt of every other connection in the process.
 */
export type DiagnosticLine = DiagnosticChannel | 'connection'

export interface DiagnosticSwitch {
  readonly channel: DiagnosticChannel
  readonly variable: string
  /** Debug scopes that also enable the channel. They must match exactly. */
  readonly scopes: readonly DiagnosticChannel[]
  /** The component that writes the lines. */
  readonly component: string
}

/** A line may report a success or a failure; its text says which. */
const LEVEL: LogLevel = 'INFO'

const SWITCHES: Readonly<Record<DiagnosticLine, DiagnosticSwitch>> = {
  peer_dial: switchOf('peer_dial'),
  connection: { ...switchOf('peer_dial'), scopes: [], component: 'core.connection' },
  peer_dial_policy: switchOf('peer_dial_policy'),
  discovery_loop: switchOf('discovery_loop'),
  summary_ingress: {
    ...switchOf('summary_ingress'),
    scopes: ['summary_ingress', 'discovery_summary'],
  },
  discovery_summary: switchOf('discovery_summary'),
  peer_snapshot: switchOf('peer_snapshot'),
  catalog_snapshot: switchOf('catalog_snapshot'),
  gossip_sched: { ...switchOf('gossip_sched'), component: 'fabric.gossip' },
  raft: { ...switchOf('raft'), component: 'raft.impl' },
}

function switchOf(channel: DiagnosticChannel): DiagnosticSwitch {
  return {
    channel,
    variable: `MPREG_DEBUG_${channel.toUpperCase()}`,
    scopes: [channel],
    component: 'server',
  }
}

/**
 * The switch of each channel, for help texts and settings pages.
 * @internal
 */
export const diagnosticSwitches: readonly DiagnosticSwitch[] = diagnosticChannels.map(
  (channel) => SWITCHES[channel],
)

/** Returns the scope under which a channel writes, or undefined if there is no such channel. */
export function componentOfChannel(name: string): string | undefined {
  return diagnosticSwitches.find(({ channel }) => channel === name)?.component
}

export interface DiagnosticsDeps {
  /**
   * The environment variables. They are read on every use, so that changes within the process take
   * effect.
   */
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly log: Pick<Log, 'channelOn' | 'always'>
}

export interface DiagnosticsSnapshot {
  readonly enabled: readonly DiagnosticChannel[]
  /** Channels whose run-time switch overrides variable and scopes. */
  readonly overridden: readonly DiagnosticChannel[]
  /** The number of lines written, by kind. Kinds without lines are omitted. */
  readonly lines: Readonly<Partial<Record<DiagnosticLine, number>>>
}

export interface Diagnostics {
  enabled(kind: DiagnosticLine): boolean
  /** Writes one line if its channel is enabled. */
  line(kind: DiagnosticLine, text: string): void
  /**
   * Switches a channel on or off at run time. With `undefined`, its environment variable and debug
   * scopes apply again.
   */
  set(channel: DiagnosticChannel, on: boolean | undefined): void
  snapshot(): DiagnosticsSnapshot
}

export function createDiagnostics({ environment, log }: DiagnosticsDeps): Diagnostics {
  const overrides = new Map<DiagnosticChannel, boolean>()
  const lines: Partial<Record<DiagnosticLine, number>> = {}

  function enabled(kind: DiagnosticLine): boolean {
    const { channel, variable, scopes } = SWITCHES[kind]
    return (
      overrides.get(channel) ??
      (isTruthy(environment[variable]) || scopes.some((scope) => log.channelOn(scope)))
    )
  }

  return {
    enabled,
    line(kind, text) {
      if (!enabled(kind)) return
      lines[kind] = (lines[kind] ?? 0) + 1
      log.always(LEVEL, SWITCHES[kind].component, text)
    },
    set(channel, on) {
      if (on === undefined) overrides.delete(channel)
      else overrides.set(channel, on)
    },
    snapshot: () => ({
      enabled: diagnosticChannels.filter(enabled),
      overridden: diagnosticChannels.filter((channel) => overrides.has(channel)),
      lines: { ...lines },
    }),
  }
}

const TRUTHY: ReadonlySet<string> = new Set(['1', 'true', 'yes', 'on', 'enabled', 'debug'])

function isTruthy(value: string | undefined): boolean {
  return value !== undefined && TRUTHY.has(value.trim().toLowerCase())
}

/** Formats a number with a fixed number of decimals. */
export function fixed(value: number, decimals: number): string {
  return value.toFixed(decimals)
}

/** Formats seconds with a fixed number of decimals and the unit, such as `1.667s`. */
export function seconds(value: number, decimals: number): string {
  return `${value.toFixed(decimals)}s`
}

export function flag(value: boolean): string {
  return value ? 'true' : 'false'
}

/**
 * Formats a field value. Fields are separated by spaces, so a value must not be empty or contain
 * whitespace.
 */
export function word(text: string): string {
  return text === '' ? '_' : text.replace(/\s/g, '_')
}

/** Collapses free text into one line. It must be the last field of its diagnostic line. */
export function restOfLine(text: string): string {
  return text.replace(/\s+/g, ' ').trim()
}
