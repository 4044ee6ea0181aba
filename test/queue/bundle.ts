/**
 * Programs that tests start again and again: in one folder, without the compiler, they start many
 * times as fast as from the sources.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { rolldown } from 'rolldown'

/**
 * @param program path of its source.
 * @returns path of the script, beside the worker that keeps its storage
 */
export async function bundle(program: string, folder: string): Promise<string> {
  const worker = join(import.meta.dirname, '../../src/storage/sqlite/worker.ts')
  const bundled = await rolldown({
    input: { program, worker },
    platform: 'node',
    logLevel: 'silent',
  })
  await bundled.write({ dir: folder, format: 'esm', entryFileNames: '[name].js' })
  await bundled.close()
  writeFileSync(join(folder, 'package.json'), '{"type":"module"}')
  return join(folder, 'program.js')
}
