/**
 * The preload module is `mpreg/register`: a node that only watches the application of its process.
 *
 * Start reading at preload.ts.
 */
export { preload } from './preload.ts'
