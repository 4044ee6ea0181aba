/** Extracts the code samples of the guides, together with the expected output of each. */
import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { root } from '../../scripts/bootstrap.mjs'

/** The guides whose samples must run and print the output that the guide shows. */
export const GUIDES = [
  'docs/build/client.md',
  'docs/build/topics.md',
  'docs/build/types.md',
  'docs/build/queues.md',
  'docs/build/jobs.md',
  'docs/build/workflows.md',
  'docs/build/workflow-cancellation.md',
  'docs/build/workflow-limits.md',
  'docs/build/workflow-deploys.md',
  'docs/build/cache.md',
  'docs/build/agents.md',
  'docs/build/events.md',
  'docs/build/hooks.md',
  'docs/build/from-inngest.md',
  'docs/deploy/personal-data.md',
  'docs/reference/queues.md',
  'docs/reference/jobs.md',
  'docs/reference/workflows.md',
  'docs/reference/replay.md',
  'docs/reference/client.md',
  'docs/reference/types.md',
  'docs/reference/cache.md',
] as const

/** The pages whose samples must compile. */
export const PAGES = ['README.md', ...globSync('{docs,skills}/**/*.md', { cwd: root })].filter(
  (name) => name.endsWith('.md'),
)

export interface Sample {
  readonly title: string
  readonly file: string
  /**
   * The file name under which the page says to save the sample, so that other samples can import
   * it.
   */
  readonly saved: string | undefined
  readonly source: string
  readonly output: string
}

export function samplesOf(page: string): readonly Sample[] {
  return samplesIn(readFileSync(path.join(root, page), 'utf8'))
}

function samplesIn(text: string): readonly Sample[] {
  return [...text.matchAll(/^```ts\n(.*?)^```\n(?:\n```output\n(.*?)```)?/gms)].map(
    ({ 1: source = '', 2: output = '', index: at }, index) => ({
      title:
        source.split('\n').find((line) => /(client|queues|cache)\.\w+[(<]/.test(line)) ??
        'the node',
      file: `sample-${index}.ts`,
      saved: /`([\w-]+\.mts)`[^`]*$/.exec(text.slice(0, at))?.[1],
      source,
      output,
    }),
  )
}
