/** The cache errors that a caller can distinguish. */
import { MpregError } from '../../core/wire/index.ts'

/** A key, value or option is invalid. */
export class CacheInputError extends MpregError {
  override readonly name = 'CacheInputError'
  readonly code = 'invalid_cache_input'
}

/** The value is larger than the whole cache. No entry was evicted for it. */
export class CacheValueTooLargeError extends MpregError {
  override readonly name = 'CacheValueTooLargeError'
  readonly code = 'cache_value_too_large'

  constructor(key: string, bytes: number, bytesMax: number) {
    super(
      `the value of ${key} has ${bytes} bytes, and the whole cache holds ${bytesMax}: store less, or raise cache_capacity_mb`,
    )
  }
}

/**
 * A strongly consistent operation could not reach the key's home node, which decides on all such
 * operations for that key.
 */
export class CacheHomeError extends MpregError {
  override readonly name = 'CacheHomeError'
  readonly code = 'cache_home_unavailable'
}

/** A load failed on another node. This error has the name and the message of the original error. */
export class CacheLoadError extends MpregError {
  override readonly name: string
  readonly code = 'cache_load_failed'
  readonly nodeId: string

  constructor(name: string, message: string, nodeId: string) {
    super(message)
    this.name = name
    this.nodeId = nodeId
  }
}

/**
 * The value had not been loaded when the caller's timeout elapsed. The load may still be running.
 */
export class CacheTimeoutError extends MpregError {
  override readonly name = 'CacheTimeoutError'
  readonly code = 'cache_timeout'
}

/** This node has reached its limit of concurrent loads. */
export class CacheBusyError extends MpregError {
  override readonly name = 'CacheBusyError'
  readonly code = 'cache_busy'
}
