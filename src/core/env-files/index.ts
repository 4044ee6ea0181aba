/**
 * The env-files module reads `.env` files for the command line and for `mpreg/env`. It is apart
 * from the files module, so that a node neither loads nor bundles its library.
 */
export { readEnvFiles } from './env-files.ts'
