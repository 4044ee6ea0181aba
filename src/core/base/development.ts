/** The folder for the state of a node in development, below the working directory. */
export const DEVELOPMENT_FOLDER = '.mpreg'
