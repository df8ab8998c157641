// Eleventy has no declarations. These are the parts that generate.ts uses.

declare module "@11ty/eleventy" {
  export interface Configuration {
    addTemplate(path: string, content: string, data: object): void;
    setLibrary(extension: string, library: object): void;
    setTemplateFormats(extensions: string[]): void;
    setIncludesDirectory(directory: string): void;
  }

  export default class Eleventy {
    constructor(
      input: string,
      output: string,
      options: { quietMode: boolean; configPath: false; config(all: Configuration): void },
    );
    disableLogger(): void;
    write(): Promise<unknown>;
  }
}
