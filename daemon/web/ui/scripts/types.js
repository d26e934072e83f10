// Generates types/api.d.ts, which declares the global namespace Api, from the OpenAPI description.
import { writeFileSync } from "node:fs";
import openapiTS, { astToString } from "openapi-typescript";
import ts from "typescript";

const description = new URL("../../../../docs/reference/openapi.yaml", import.meta.url);
const destination = new URL("../types/api.d.ts", import.meta.url);

const nodes = await openapiTS(description, {
  rootTypes: true,
  rootTypesNoSchemaPrefix: true,
  rootTypesKeepCasing: true,
  // The types describe responses, which have every field that is not marked. RequestOf makes all of them optional.
  transformProperty(property, schema) {
    if ("x-omitempty" in schema) return property;
    return ts.factory.updatePropertySignature(property, property.modifiers, property.name, undefined, property.type);
  },
});
writeFileSync(destination, `declare namespace Api {\n${astToString(nodes)}}\n`);
