/**
 * Turns operations into events. A node reports only the operations that applications and clients
 * request from it, whichever other nodes take part. Each operation therefore produces one event,
 * even if notifications are registered on all nodes. Read-only operations produce none.
 */
import { type Env, isThenable } from '../../../core/base/index.ts'
import { encodeJson, RawJson, sliceAt } from '../../../core/wire/index.ts'
import type { CacheKey, CacheRequest, CacheResponse } from '../../wire/index.ts'
import type { Copies } from '../copies/copies.ts'
import { keyText } from '../keys.ts'
import { type Levels, mayMatchIn } from '../levels.ts'
import { loadedValue, NONE_TEXT } from '../loading/freshness.ts'
import type { CacheRequests } from '../requests/requests.ts'
import type { CacheEvent, Notifications } from './notifications.ts'

export interface EventfulDeps {
  readonly clock: Env['clock']
  readonly copies: Pick<Copies, 'peek'>
  readonly notifications: Notifications
}

/** Wraps the cache levels so that the application's operations produce events. */
export function eventfulLevels(
  levels: Levels,
  { clock, copies, notifications }: EventfulDeps,
): Levels {
  return {
    ...levels,

    rewrite: (...write) => !notifications.isOn && levels.rewrite(...write),

    write(key, value, metadata, options, readAt) {
      // A null value only records that a load found nothing, so it produces no event.
      if (!notifications.wants(key.namespace) || value.text === NONE_TEXT)
        return levels.write(key, value, metadata, options, readAt)
      const startedMs = clock.monotonic()
      const oldValue = presentValue(copies, key)
      const written = (level: Awaited<ReturnType<Levels['write']>>) => {
        notifications.happened({
          type: 'cache_put',
          key,
          oldValue,
          newValue: value,
          level,
          durationMs: clock.monotonic() - startedMs,
        })
        return level
      }
      const level = levels.write(key, value, metadata, options, readAt)
      return isThenable(level) ? level.then(written) : written(level)
    },

    delete(key, options) {
      if (!notifications.wants(key.namespace)) return levels.delete(key, options)
      const startedMs = clock.monotonic()
      const oldValue = presentValue(copies, key)
      return levels.delete(key, options).then((wasThere) => {
        if (wasThere)
          notifications.happened({
            type: 'cache_delete',
            key,
            oldValue,
            durationMs: clock.monotonic() - startedMs,
          })
        return wasThere
      })
    },

    invalidate(pattern, options) {
      if (!notifications.isOn) return levels.invalidate(pattern, options)
      const startedMs = clock.monotonic()
      return levels.invalidate(pattern, options).then((removed) => {
        reportInvalidation(notifications, pattern, removed, clock.monotonic() - startedMs)
        return removed
      })
    },
  }
}

/** Wraps the request handler so that clients' operations produce events. */
export function eventfulRequests(
  requests: Pick<CacheRequests, 'answer'>,
  { clock, copies, notifications }: EventfulDeps,
): Pick<CacheRequests, 'answer'> {
  return {
    answer(request) {
      if (!notifications.isOn || request.operation === 'get') return requests.answer(request)
      const startedMs = clock.monotonic()
      const { key } = request
      const oldValue =
        key !== undefined && notifications.wants(key.namespace)
          ? presentValue(copies, key)
          : undefined
      return requests.answer(request).then((response) => {
        if (response.status === 'hit')
          reportResponse(notifications, request, response, oldValue, clock.monotonic() - startedMs)
        return response
      })
    },
  }
}

/** Returns the value that this node has in memory for a key. */
function presentValue(copies: Pick<Copies, 'peek'>, key: CacheKey): RawJson | undefined {
  const copy = copies.peek(keyText(key))
  return copy && loadedValue(copy)
}

function reportInvalidation(
  notifications: Notifications,
  pattern: string,
  removed: number,
  durationMs: number,
): void {
  const details = { pattern, removed }
  notifications.happenedIn((namespace) => mayMatchIn(pattern, namespace), {
    type: 'cache_invalidate',
    details,
    durationMs,
  })
}

function reportResponse(
  notifications: Notifications,
  request: CacheRequest,
  response: CacheResponse,
  oldValue: RawJson | undefined,
  durationMs: number,
): void {
  const { invalidation_pattern: pattern, key, operation } = request
  const { namespace_operation: onNamespace } = request
  const answer = response.entry?.value.text ?? '{}'
  if (operation === 'invalidate' && pattern !== undefined) {
    reportInvalidation(notifications, pattern, Number(sliceAt(answer, ['invalidated'])), durationMs)
  } else if (operation === 'namespace' && onNamespace !== undefined) {
    const { dry_run: isRehearsal, namespace, operation_type, pattern: identifiers } = onNamespace
    if (isRehearsal || (operation_type !== 'clear' && operation_type !== 'restore')) return
    const { count, keys } = JSON.parse(answer) as {
      readonly count: number
      readonly keys: readonly string[]
    }
    // A restore without a namespace returns each entry to its original namespace.
    const isMeant = (one: string) =>
      namespace === '' ? keys.some((text) => text.startsWith(`${one}:`)) : one === namespace
    const details = { operation: operation_type, pattern: identifiers, count }
    notifications.happenedIn(isMeant, { type: 'namespace_operation', details, durationMs })
  } else if (key !== undefined && notifications.wants(key.namespace)) {
    const event = changeOf(request, response, answer, oldValue)
    if (event !== undefined) notifications.happened({ ...event, key, durationMs })
  }
}

/** Returns the event for a request, or undefined if the request changed nothing. */
function changeOf(
  request: CacheRequest,
  { cache_level: level }: CacheResponse,
  answer: string,
  oldValue: RawJson | undefined,
): Omit<CacheEvent, 'key' | 'durationMs'> | undefined {
  const { atomic_operation: atomic, operation, structure_operation: structure } = request
  const member = (name: string): RawJson => new RawJson(sliceAt(answer, [name]) ?? 'null')
  if (operation === 'put') return { type: 'cache_put', oldValue, newValue: request.value, level }
  if (operation === 'delete') return { type: 'cache_delete', oldValue }
  if (atomic !== undefined && operation === 'atomic' && member('success').text === 'true') {
    return {
      type: 'atomic_operation',
      oldValue: member('old_value'),
      newValue: member('new_value'),
      details: { operation: atomic.operation_type },
    }
  }
  if (structure !== undefined && operation === 'structure' && member('changed').text === 'true') {
    // The event omits the old and new values, because whole structures are large and operations on
    // them are frequent.
    const details = {
      structure_type: structure.structure_type,
      operation: structure.operation,
      values: structure.values,
      fields: structure.fields,
      field_updates: structure.field_updates,
      scored_values: new RawJson(encodeJson(structure.scored_values)),
      result: member('value'),
      size: member('size'),
    }
    return { type: 'data_structure_operation', details }
  }
  return undefined
}
