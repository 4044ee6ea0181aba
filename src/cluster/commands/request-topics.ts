/**
 * Publishes the progress, the partial results, and the result or failure of a request that has an
 * `id`. The topic names and payload fields are the same in all implementations.
 */

import { encodeMessage, float, RawJson } from '../../core/wire/index.ts'
import type { SystemHost } from '../contract/index.ts'

const PREFIX = 'mpreg.rpc.request.'

export function progressTopic(id: string): string {
  return `${PREFIX}${id}.progress`
}

type Stage =
  | 'received'
  | 'command_started'
  | 'command_progress'
  | 'command_completed'
  | 'request_completed'
  | 'request_failed'

export interface RequestEvent {
  readonly stage: Stage
  /** The progress, from 0 to 100. */
  readonly progress_percentage: number
  readonly current_step: string | null
  readonly error_message: string | null
}

interface StageEvent {
  readonly stage: Stage
  readonly command?: string
  readonly level?: number
  readonly percent: number
  readonly step?: string | null
  /** The result, as JSON text. */
  readonly result?: string
  readonly error?: string
}

export class RequestTopics {
  readonly #host: Pick<SystemHost, 'env' | 'publishEverywhere' | 'settings'>
  readonly #id: string
  readonly #correlationId: string
  #sequence = 0

  constructor(host: Pick<SystemHost, 'env' | 'publishEverywhere' | 'settings'>, id: string) {
    this.#host = host
    this.#id = id
    this.#correlationId = host.env.random.ulid()
  }

  happened(event: StageEvent): void {
    const { command = null, error = null, level = 0, percent, result, stage, step = null } = event
    const payload = {
      request_id: this.#id,
      command_id: command,
      execution_level: level,
      stage,
      progress_type: stage === 'command_progress' ? 'execution_progress' : 'stage_transition',
      progress_percentage: percent,
      current_step: step,
      estimated_completion_ms: null,
      resource_usage: null,
      intermediate_result: result === undefined ? null : new RawJson(result),
      error_message: error,
      recoverable_error: false,
      timestamp: float(this.#host.env.clock.wall()),
      correlation_id: this.#correlationId,
      metadata: {},
    }
    this.#send(command === null ? 'progress' : `command.${wordOf(command)}.progress`, payload)
    if (stage === 'request_failed') this.#send('error', payload)
  }

  /**
   * Publishes a partial result or the final result of a command.
   * @param text The result, as JSON text.
   */
  result(command: string, text: string, type: 'partial' | 'final'): void {
    this.#send(`command.${wordOf(command)}.result`, {
      request_id: this.#id,
      command_id: command,
      result_type: type,
      result_data: new RawJson(text),
      sequence_number: this.#sequence++,
      timestamp: float(this.#host.env.clock.wall()),
      estimated_total_results: null,
      correlation_id: this.#correlationId,
    })
  }

  /** Publishes that something a command was waiting for has arrived. */
  resolved(name: string, command: string, level: number, text: string): void {
    this.#send(`dependency.${wordOf(name)}.resolved`, {
      request_id: this.#id,
      dependent_command_id: command,
      dependency_command_id: name,
      field_path: null,
      resolved_value: new RawJson(text),
      resolution_timestamp: float(this.#host.env.clock.wall()),
      triggers_execution: true,
      execution_level: level,
      correlation_id: this.#correlationId,
    })
  }

  #send(about: string, payload: object): void {
    const { env, publishEverywhere, settings } = this.#host
    const message = {
      topic: `${PREFIX}${this.#id}.${about}`,
      timestamp: env.clock.wall(),
      messageId: env.random.ulid(),
      publisher: settings.name,
    }
    const headers = { correlation_id: this.#correlationId }
    publishEverywhere({ ...message, text: encodeMessage({ ...message, payload, headers }) })
  }
}

/** Converts a name into a single topic segment. */
function wordOf(name: string): string {
  return name.replace(/[.*#\s]/g, '_')
}
