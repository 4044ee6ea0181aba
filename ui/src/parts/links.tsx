/**
 * Links to resources that have their own page. Names are untrusted text, so they are isolated from
 * the direction of the surrounding text.
 */
import type { ComponentChildren } from 'preact'
import type { Subject } from '../../../src/core/wire/monitoring/management.ts'
import { link } from '../address.ts'
import { addressOf, nameOf, nodeOf } from '../data/fabric.ts'
import { named, visible, wordAt } from '../words.ts'

const PAGES: Readonly<Record<Subject['kind'], (id: string) => string>> = {
  node: (id) => link(`/nodes/${encodeURIComponent(addressOf(id))}`),
  cluster: (id) => link('/nodes', { cluster: id }),
  function: (id) => link(`/functions/${encodeURIComponent(id)}`),
  topic: (id) => link(`/topics/${encodeURIComponent(id)}`),
  queue: (id) => link(queuePath(id)),
  call: (id) => link(`/calls/${encodeURIComponent(id)}`),
}

/**
 * Returns the path of a queue's page.
 *
 * @param id The queue as `CLUSTER/NAME`. The queue name may contain slashes, but the cluster name
 *   cannot.
 */
export function queuePath(id: string): string {
  const [cluster = '', ...name] = id.split('/')
  return `/queues/${encodeURIComponent(cluster)}/${encodeURIComponent(name.join('/'))}`
}

/** Returns whether resources of this kind have their own page. */
export function hasPage(kind: string): kind is Subject['kind'] {
  return Object.hasOwn(PAGES, kind)
}

export function pageOf(kind: Subject['kind'], id: string): string {
  return PAGES[kind](id)
}

/** Returns the page that shows a trace beside a good one. Without `good`, the node chooses that. */
export function tracePairPage(bad: string, good?: string): string {
  return link(`/calls/${encodeURIComponent(bad)}`, { good: good ?? null })
}

export function problemPage(id: string): string {
  return link(`/problems/${encodeURIComponent(id)}`)
}

interface NameProps {
  readonly kind: Subject['kind']
  readonly id: string
  readonly children?: string
}

export function Name({ children, id, kind }: NameProps) {
  const text = children ?? (kind === 'node' ? nameOf(id) : id)
  return (
    <a href={pageOf(kind, id)} title={named(text) === text ? undefined : named(id)}>
      <bdi>{named(text)}</bdi>
    </a>
  )
}

const NODE_URL = /\b(?:wss?|tcps?):\/\/[^\s'",;()]*\w/g

/** Returns a sentence as plain text without links, with node URLs replaced by node names. */
export function plainly(text: string): string {
  return visible(text.replace(NODE_URL, nameOf))
}

interface SentenceProps {
  readonly text: string
  readonly subjects?: readonly Subject[]
}

/**
 * Renders a sentence in which every resource that has a page is a link. Node URLs in the sentence
 * are replaced by node names.
 */
export function Sentence({ subjects = [], text }: SentenceProps) {
  const urls = (text.match(NODE_URL) ?? []).filter((url) => nodeOf(url) !== undefined)
  const all = [...subjects, ...urls.map((url): Subject => ({ kind: 'node', id: url, text: url }))]
  const parts: ComponentChildren[] = []
  let from = 0
  for (;;) {
    const [first] = all
      .map((subject) => ({ subject, at: wordAt(text, subject.text, from) }))
      .filter(({ at }) => at >= 0)
      .sort((a, b) => a.at - b.at || b.subject.text.length - a.subject.text.length)
    if (first === undefined) break
    const { id, kind, text: name } = first.subject
    parts.push(
      visible(text.slice(from, first.at)),
      <Name kind={kind} id={id}>
        {name === id && kind === 'node' ? nameOf(id) : name}
      </Name>,
    )
    from = first.at + name.length
  }
  return (
    <>
      {parts}
      {visible(text.slice(from))}
    </>
  )
}
