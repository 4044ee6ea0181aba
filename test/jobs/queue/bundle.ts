/**
 * Bundles programs that tests start repeatedly. A bundle in one folder needs no compiler, and
 * starts many times faster than the sources.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { rolldown } from 'rolldown'

/**
 * @param program The path of the program's source file.
 * @returns The path of the bundled script. Its storage worker is in the same folder.
 */
export async function bundle(program: string, folder: string): Promise<string> {
  const worker = join(import.meta.dirname, '../../../src/node/storage/sqlite/worker.ts')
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
