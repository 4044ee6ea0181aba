/**
 * Makes a time fit a strict INTEGER column. A change that can never be stored would hold up all
 * later changes of its queue.
 */
export function storedMs(ms: number | null): number | null {
  return ms === null ? null : Math.min(Math.ceil(ms), Number.MAX_SAFE_INTEGER)
}
