/**
 * Makes one file of the schema library, for a checkout: `node scripts/bundle-typebox.ts`.
 *
 * As published it is 709 modules, which cost a starting node 230 ms and 31 MB to load one by one;
 * bundled and shaken it is 31 ms and 6 MB.
 */
import { renameSync } from 'node:fs'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { rolldown } from 'rolldown'
import { root, typeboxFile } from './bootstrap.mjs'

async function bundleTypebox(file: string): Promise<void> {
  const entry = path.join(path.dirname(file), 'typebox.entry.js')
  const bundle = await rolldown({
    input: entry,
    platform: 'node',
    plugins: [
      {
        name: 'entry',
        resolveId: (id) => (id === entry ? id : undefined),
        load: (id) =>
          id === entry
            ? "export { Type } from 'typebox'\nexport { Compile } from 'typebox/compile'\n"
            : undefined,
      },
    ],
    resolve: { modules: [path.join(root, 'node_modules')] },
  })
  // Programs that start meanwhile see all of it or nothing.
  const unfinished = `${file}.${process.pid}`
  await bundle.write({ file: unfinished, format: 'esm' })
  renameSync(unfinished, file)
}

if (process.argv[1] && import.meta.url === pathToFileURL(process.argv[1]).href)
  await bundleTypebox(typeboxFile)
