import { type RefObject, useEffect, useRef } from 'react'

/** Gives long-lived callbacks the value of the latest committed render. */
export function useLatest<T>(value: T): RefObject<T> {
  const ref = useRef(value)
  useEffect(() => {
    ref.current = value
  })
  return ref
}
