/**
 * A lint rule: external input is looked up in a Map, because every object inherits members such as `valueOf`. The type
 * checker rejects indexing an object with an arbitrary string unless the object is a `Record<string, …>` or the string
 * is cast. This rule reports those two cases.
 */
import { isTest, repositoryPath } from "./places.ts";

const plugin: Deno.lint.Plugin = {
  name: "lookups",
  rules: {
    members: {
      create(context) {
        if (isTest(repositoryPath(context.filename))) return {};
        /** Object literals with arbitrary string keys, by variable name. */
        const tables = new Map<string, Deno.lint.Node>();
        const searched = new Set<string>();
        return {
          VariableDeclarator({ id, init }) {
            if (id.type !== "Identifier" || init?.type !== "ObjectExpression") return;
            if (hasStringKeys(id.typeAnnotation?.typeAnnotation)) tables.set(id.name, id);
          },
          MemberExpression({ computed, object, property }) {
            if (!computed) return;
            if (property.type === "TSAsExpression") {
              const message = "this cast hides that the key may be any string; look it up in a Map";
              context.report({ node: property, message });
            }
            if (object.type === "Identifier" && property.type !== "Literal") searched.add(object.name);
          },
          "Program:exit"() {
            for (const [name, node] of tables) {
              if (!searched.has(name)) continue;
              const message =
                `${name} inherits members such as valueOf and is indexed with arbitrary strings; make it a Map`;
              context.report({ node, message });
            }
          },
        };
      },
    },
  },
};
export default plugin;

/** Whether the type is `Record<string, …>`, possibly inside `Readonly` or `Partial`. */
function hasStringKeys(type: Deno.lint.Node | undefined): boolean {
  if (type?.type !== "TSTypeReference" || type.typeName.type !== "Identifier") return false;
  const [first] = type.typeArguments?.params ?? [];
  const { name } = type.typeName;
  if (name === "Readonly" || name === "Partial") return hasStringKeys(first);
  return name === "Record" && first?.type === "TSStringKeyword";
}
