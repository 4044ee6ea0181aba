/**
 * Follows a stream that the nodes serve from cursors, such as their logs. The browser holds the
 * cursors and a limited number of rows, so a page that stops asking costs the nodes nothing.
 */
import { type Signal, useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import { Refusal } from './api.ts'
import { isPaused } from './updates.ts'

export interface FeedSource<Row> {
  /** Returns what is new since the previous call that has succeeded. */
  read(signal: AbortSignal): Promise<FeedPage<Row>>
  close?(): void
}

export interface FeedPage<Row> {
  /** Oldest first. */
  readonly rows: readonly Row[]
  /** Sentences that hold until the next page. */
  readonly notices: readonly string[]
  /** Sentences about rows that the stream has lost. They stay on the page. */
  readonly losses: readonly string[]
}

export interface Feed<Row> extends Omit<FeedPage<Row>, 'rows'> {
  /** Newest first. It is undefined until the first page has arrived. */
  readonly rows: readonly (Row & { readonly key: number })[] | undefined
  /** Why the latest request has failed. */
  readonly problem: Error | undefined
}

export const FEED_ROWS_MAX = 500
const LOSSES_MAX = 5
const EVERY_MS = 1_000
const REFUSED_EVERY_MS = 10_000
const EMPTY = { rows: undefined, notices: [], losses: [], problem: undefined }

/** @param key The stream begins again whenever this changes. */
export function useFeed<Row>(key: string, open: () => FeedSource<Row>): Feed<Row> {
  const feed = useSignal<Feed<Row>>(EMPTY)
  useEffect(() => follow(feed, open()), [key])
  return feed.value
}

function follow<Row>(feed: Signal<Feed<Row>>, source: FeedSource<Row>): () => void {
  const stop = new AbortController()
  let timer: ReturnType<typeof setTimeout> | undefined
  let keys = 0
  const read = async (): Promise<Feed<Row>> => {
    const page = await source.read(stop.signal)
    const { losses, rows = [] } = feed.peek()
    const fresh = page.rows.map((row) => ({ ...row, key: keys++ })).reverse()
    return {
      rows: [...fresh, ...rows].slice(0, FEED_ROWS_MAX),
      notices: page.notices,
      losses: [...new Set([...losses, ...page.losses])].slice(-LOSSES_MAX),
      problem: undefined,
    }
  }
  const repeat = async (): Promise<void> => {
    const isIdle = document.hidden || (isPaused.peek() && feed.peek().rows !== undefined)
    if (!isIdle) {
      const next = await read().catch((problem: Error) => ({ ...feed.peek(), problem }))
      if (stop.signal.aborted) return
      feed.value = next
    }
    timer = setTimeout(repeat, feed.peek().problem instanceof Refusal ? REFUSED_EVERY_MS : EVERY_MS)
  }
  feed.value = EMPTY
  void repeat()
  return () => {
    stop.abort()
    clearTimeout(timer)
    source.close?.()
  }
}
