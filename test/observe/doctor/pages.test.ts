/**
 * Checks the operator guides: their commands and options must exist, and nodes must accept their
 * settings.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { createOperatedNode } from '../../../src/node/app/index.ts'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'

const page = (name: string) => readFileSync(path.join(root, 'docs', name), 'utf8')

/** The commands in the code blocks, without the other parts of their pipelines. */
const commands = [
  ...new Set(
    [
      'operate/operations.md',
      'reference/questions.md',
      'operate/monitoring.md',
      'operate/alerts.md',
      'reference/alerts.md',
      'reference/log-scopes.md',
      'reference/tracing.md',
      'reference/deployment.md',
      'deploy/production.md',
      'advanced/fabric.md',
      'reference/cli.md',
      'build/queues.md',
      'reference/queues.md',
      'advanced/discovery.md',
      'deploy/storage.md',
      'reference/discovery.md',
    ].flatMap((name) => [...page(name).matchAll(/^(?:\$ )?(mpreg .+)$/gm)].map(([, line]) => line)),
  ),
] as string[]

afterAll(() => endLeftovers())

/**
 * Returns the leading words that can name a command. They end at the first token that is not a
 * plain word, or at the maximum nesting depth of commands.
 */
function plainWords(line: string): string[] {
  const words = line.split(' ').slice(1)
  const plain = words.findIndex((word) => !/^[a-z][a-z-]*$/.test(word))
  return (plain === -1 ? words : words.slice(0, plain)).slice(0, 3)
}

describe('the operator guides', () => {
  it('show only commands and options that exist', async () => {
    expect(commands.length).toBeGreaterThan(10)
    const help = new Map<string, Promise<string>>()
    for (const line of commands) {
      const words = plainWords(line)
      const asked = words.join(' ')
      if (!help.has(asked))
        help.set(
          asked,
          mpreg([...words, '--help']).then(({ stdout }) => stdout),
        )
    }
    for (const line of commands) {
      const asked = plainWords(line).join(' ')
      const text = (await help.get(asked)) ?? ''
      const [usage = '', command = ''] = /^Usage: mpreg ([a-z -]*[a-z]).*$/m.exec(text) ?? []
      // The remaining words are arguments, and a command group takes none.
      expect(
        `${asked} `.startsWith(`${command} `) && !usage.includes('[command]'),
        `${line}: ${usage}`,
      ).toBe(true)
      for (const [, option = ''] of line.matchAll(/ (--?[a-z][a-z-]*)/g)) {
        expect(text.replaceAll('--no-', '--'), line).toContain(option.replace('--no-', '--'))
      }
    }
  })

  it('show settings that a node accepts', async () => {
    const directory = mkdtempSync(path.join(tmpdir(), 'mpreg-pages-'))
    const blocks = [
      'operate/monitoring.md',
      'operate/alerts.md',
      'reference/log-scopes.md',
      'deploy/production.md',
      'deploy/security.md',
    ].flatMap((name) =>
      [...page(name).matchAll(/```toml\n(.*?)```/gs)].map(([, text = '']) => text),
    )
    expect(blocks).not.toEqual([])
    for (const [index, text] of blocks.entries()) {
      const file = path.join(directory, `${index}.toml`)
      writeFileSync(file, text)
      const node = await createOperatedNode({ file })
      expect(node.settings.alerting !== null).toBe(text.includes('alerting'))
    }
    rmSync(directory, { recursive: true })
  })
})
