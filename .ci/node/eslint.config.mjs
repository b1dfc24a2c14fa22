// SPDX-License-Identifier: Apache-2.0
import js from "@eslint/js";
import stylistic from "@stylistic/eslint-plugin";
import globals from "globals";

const message = "Stored text must stay text: build elements.";

export default [
    js.configs.recommended,
    {
        languageOptions: {ecmaVersion: 2022, globals: globals.browser},
        plugins: {"@stylistic": stylistic},
        rules: {
            "@stylistic/max-len": ["error", 140],
            "@stylistic/no-trailing-spaces": "error",
            "@stylistic/quotes": ["error", "double", {avoidEscape: true}],
            "@stylistic/semi": "error",
            "curly": "error",
            "eqeqeq": "error",
            "no-eval": "error",
            "no-implied-eval": "error",
            "no-new-func": "error",
            "no-restricted-properties": [
                "error",
                {property: "innerHTML", message},
                {property: "outerHTML", message},
                {property: "insertAdjacentHTML", message},
            ],
            "no-var": "error",
            "prefer-const": "error",
        },
    },
];
